import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import type { SafefileClient, State } from "@safefile/client";
import fc from "fast-check";
import { Cleanup } from "../../support/cleanup.js";
import { eventually } from "../../support/eventually.js";
import { FIRST_SEED } from "../../support/seed.js";
import { startWorld } from "../../support/world.js";

const FILES = ["a", "d/a", "d/e/a"];
const OUTSIDE = ["create", "overwrite", "hide", "hide directory", "make directory", "link"] as const;

const step = fc.record({
  action: fc.constantFrom(...OUTSIDE, "write", "follow", "follow", "undo", "undo"),
  file: fc.constantFrom(...FILES),
});
/** Each round ends with a capture: of the tree, or of the directory above it. */
const round = fc.record({ steps: fc.array(step, { minLength: 4, maxLength: 9 }), isAbove: fc.boolean() });

/** Changes the tree at or beside `file`, as another program. Returns the function that undoes the change. */
function changeOutside(action: (typeof OUTSIDE)[number], file: string, aside: string): () => void {
  const directory = path.dirname(file);
  fs.mkdirSync(directory, { recursive: true });
  if (action === "hide" || action === "hide directory" || action === "overwrite") {
    const hidden = action === "hide directory" && file.includes("/d/") ? directory : file;
    if (fs.existsSync(hidden)) fs.renameSync(hidden, aside);
    if (action === "overwrite") fs.writeFileSync(file, aside);
    return () => {
      fs.rmSync(hidden, { recursive: true, force: true });
      if (fs.existsSync(aside)) fs.renameSync(aside, hidden);
    };
  }
  const added = path.join(directory, path.basename(aside));
  if (action === "create") fs.writeFileSync(added, "new");
  else if (action === "link") fs.symlinkSync("a", added);
  else fs.mkdirSync(added);
  return () => fs.rmSync(added, { recursive: true });
}

/** Follows a tree until `signal` is aborted. Returns the function that gives its latest state. */
async function follower(client: SafefileClient, tree: string, signal: AbortSignal): Promise<() => State> {
  const states = client.follow(tree, { signal });
  let state: State = (await states.next()).value;
  let failure: unknown;
  (async () => {
    for await (const next of states) state = next;
  })().catch((error) => {
    failure = error;
  });
  return () => {
    assert.ifError(failure);
    return state;
  };
}

export function testFollowers(runs: number): void {
  test("after a capture", async (t) => {
    const { client, volume } = await startWorld(Cleanup.of(t));
    let count = 0;
    await client.makeDirectory("aside");

    await t.test("each follower's state equals a fresh read, whatever other programs did and undid", async () => {
      const rounds = fc.array(round, { minLength: 1, maxLength: 3 });
      const property = fc.asyncProperty(fc.boolean(), rounds, async (isDeployed, all) => {
        const top = `run-${count++}`;
        const tree = `${top}/conf`;
        const real = isDeployed ? `${tree}.releases/1` : tree;
        await client.transaction(FILES.map((file) => ({ action: "write", path: `${real}/${file}`, data: file })));
        if (isDeployed) fs.symlinkSync("conf.releases/1", `${volume}/${tree}`);
        using stack = new DisposableStack();
        const { signal } = stack.adopt(new AbortController(), (stop) => stop.abort());
        const followers = [await follower(client, tree, signal)];
        const undos: (() => void)[] = [];
        for (const { steps, isAbove } of all) {
          for (const { action, file } of steps)
            if (action === "write") await client.write(`${real}/${file}`, `${count++}`);
            else if (action === "follow") followers.push(await follower(client, tree, signal));
            else if (action === "undo") undos.pop()?.();
            else undos.push(changeOutside(action, `${volume}/${real}/${file}`, `${volume}/aside/${count++}`));
          assert.ifError((await client.captures.run(isAbove ? top : tree)).error);
          await eventually(async () => {
            const { files } = await client.readTree(tree);
            for (const latest of followers) assert.deepEqual(latest().files, files);
          });
        }
      });
      // Whatever the seed, a follower begins during each kind of change, which no capture sees.
      const unseen = OUTSIDE.flatMap((change) =>
        ([change, "follow", "undo"] as const).map((action) => ({ action, file: "d/e/a" })),
      );
      const given = [[], unseen].map((steps) => ({ steps, isAbove: false }));
      const examples = [false, true].map((isDeployed): [boolean, typeof given] => [isDeployed, given]);
      await fc.assert(property, { numRuns: runs + examples.length, seed: FIRST_SEED, endOnFailure: true, examples });
    });

    await t.test("only a watch that follows a state of that tree gets a gap, also when it has resumed", async () => {
      await client.transaction((tx) => tx.write("own/a", "1").write("other/a", "1"));
      const following = { recursive: true, followReleases: true };
      const tokenOf = async (resumeToken: string): Promise<string> => {
        for await (const message of client.watch("own", { ...following, resumeToken })) return message.resumeToken;
        assert.fail("the watch has ended");
      };
      const ofState = (await client.readTree("own")).resumeToken;
      const [resumed, plain] = [await tokenOf(ofState), await tokenOf("")];
      for (const tree of ["other", "own"]) await client.captures.run(tree);
      await client.write("own/last", "");
      const gapsOf = async (resumeToken: string, followReleases = true): Promise<number> => {
        let gaps = 0;
        for await (const { event } of client.watch("own", { ...following, followReleases, resumeToken })) {
          if (event.case === "gap") gaps++;
          if (event.case === "change" && event.value.revision?.path === "own/last") break;
        }
        return gaps;
      };
      const gaps = await Promise.all([gapsOf(ofState), gapsOf(resumed), gapsOf(plain), gapsOf(ofState, false)]);
      assert.deepEqual(gaps, [1, 1, 0, 0]);
    });
  });
}
