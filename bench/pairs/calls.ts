import assert from "node:assert/strict";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { CaptureState, RestoreState, TreeJobState } from "@safefile/client";
import { all } from "../../test/support/all.js";
import { FILES, type Tree } from "./tree.js";

/** Throws unless the call has done its work. */
export type Judge = () => Promise<void>;
/** The part that is timed. */
export type Run = () => Promise<Judge>;
/** Gives the call something to do in a tree of its own. */
type Call = (tree: Tree) => Promise<Run>;

export const CALLS = {
  async sync(tree) {
    await tree.write(1);
    const steps = tree.files.map((path) => ({ action: "write" as const, path, data: tree.contentOf(path, 2) }));
    return async () => {
      await tree.client.changeTree(steps);
      return async () => {
        await tree.assertHolds(2);
        await tree.assertRevisions([2, 1]);
      };
    };
  },

  async restore(tree) {
    const asOf = { operation: await tree.write(1) };
    await tree.write(2);
    return async () => {
      const { restoreId } = await tree.client.startRestore(tree.path, { tree: true, asOf });
      await all(tree.client.watchRestore(restoreId));
      return async () => {
        const { progress, error } = await tree.client.getRestore(restoreId);
        assert.equal(progress?.state, RestoreState.SUCCEEDED, error?.message);
        await tree.assertHolds(1);
      };
    };
  },

  async capture(tree) {
    await tree.writeDirectly(1);
    return async () => {
      const { progress, error } = await tree.client.captures.run(tree.path);
      return async () => {
        assert.equal(progress?.state, CaptureState.SUCCEEDED, error?.message);
        assert.ok(progress.entriesNew >= FILES, `it has captured ${progress.entriesNew} entries`);
        await tree.assertRevisions([1]);
      };
    };
  },

  async snapshot(tree) {
    await tree.writeDirectly(1);
    const name = tree.path.replace("/", "-");
    return async () => {
      const { snapshot } = await tree.client.snapshots.create(tree.path, name);
      return async () => {
        assert.equal(snapshot.leftOutCount, 0n, "it has left entries out");
        assert.equal((await all(tree.client.history.list(tree.path, { snapshot: name }))).length, FILES);
        await tree.client.snapshots.delete(name);
      };
    };
  },

  async purge(tree) {
    await tree.write(1);
    await tree.client.remove(tree.path, { recursive: true });
    return async () => {
      const { complete, pathsForgotten, remaining, unreached } = await tree.client.purge(tree.path, {
        recursive: true,
      });
      return async () => {
        assert.ok(complete, `${remaining.length} revisions remain; not reached: ${unreached.join(", ")}`);
        assert.ok(pathsForgotten >= FILES, `it has forgotten ${pathsForgotten} paths`);
      };
    };
  },

  async prune(tree) {
    for (const version of [1, 2, 3]) await tree.write(version);
    await tree.client.setRetention([{ path: tree.path, keepLast: 2 }]);
    return async () => {
      await tree.client.applyRetention({ path: tree.path });
      // Not by the count in the answer: the background may have removed some first.
      return async () => {
        await tree.assertRevisions([3, 2]);
        await tree.client.setRetention([], { removePaths: [tree.path] });
      };
    };
  },

  async verify(tree) {
    await tree.write(1);
    return async () => {
      const last = (await all(tree.client.verifyStore({ path: tree.path }))).at(-1)?.event;
      return async () => {
        assert.equal(last?.case, "summary");
        assert.equal(last.value.findings, 0n, "it has findings");
        assert.ok(last.value.revisions >= FILES, `it has compared ${last.value.revisions} revisions`);
      };
    };
  },

  async "mirror wait"(tree) {
    await tree.write(1);
    const writtenMs = Date.now();
    return async () => {
      const { completeTime, problem } = await tree.client.waitForMirror();
      return async () => {
        assert.equal(problem, "");
        assert.ok(completeTime && timestampMs(completeTime) >= writtenMs, "the mirror lacks the last writes");
      };
    };
  },

  async "tree job"(tree) {
    await tree.write(1);
    const target = `${tree.path}-moved`;
    return async () => {
      const { progress, error } = await tree.client.treeJobs.run({ action: "move", path: tree.path, target });
      return async () => {
        assert.equal(progress?.state, TreeJobState.SUCCEEDED, error?.message);
        await tree.assertHolds(1, target);
        await tree.assertRevisions([2, 1]);
      };
    };
  },
} satisfies Record<string, Call>;

export type CallName = keyof typeof CALLS;
export const CALL_NAMES = Object.keys(CALLS) as CallName[];
