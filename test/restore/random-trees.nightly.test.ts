import assert from "node:assert/strict";
import { chmod, chown, mkdir, readlink, rm, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { OverwritePolicy, RestoreAction, type SafefileClient } from "@safefile/client";
import fc from "fast-check";
import { served } from "../clients/served.js";
import { ownerToGive } from "../support/rights.js";
import { FIRST_SEED } from "../support/seed.js";
import { snapshotTree } from "../support/volume.js";
import { assertTree, now, planOf, type Request, run, treeOf, undoOf } from "./jobs.js";

const OWNER = ownerToGive(12, 34);
const RUNS = Number(process.env.SAFEFILE_TEST_RESTORE_TREES ?? 25);
const { ALWAYS, NEVER, IF_CHANGED, IF_NEWER } = OverwritePolicy;

/** Few names, so that files and directories often take each other's places. */
const name = fc.array(fc.constantFrom("a", "b", "é c"), { minLength: 1, maxLength: 3 }).map((names) => names.join("/"));
const change = fc.record({
  verb: fc.constantFrom(
    "write",
    "write",
    "write",
    "write",
    "remove",
    "replace",
    "mkdir",
    "move",
    "attributes",
    "edit",
    "rm",
    "plain mkdir",
    "chown",
    "symlink",
    "link",
  ),
  name,
  other: name,
  text: fc.constantFrom("", "one", "two"),
  mode: fc.constantFrom(0o700, 0o750, 0o755),
});
type Change = typeof change extends fc.Arbitrary<infer Each> ? Each : never;
const changes = fc.array(change, { minLength: 5, maxLength: 14 });
const globs = fc.constantFrom<string[]>([], [], [], [], ["a"], ["**/b"]);
const options = fc.record({
  kind: fc.constantFrom("in place", "extra", "extra", "elsewhere", "label"),
  overwritePolicy: fc.constantFrom(ALWAYS, ALWAYS, NEVER, IF_CHANGED, IF_NEWER),
  include: globs,
  exclude: globs,
  keepTimes: fc.boolean(),
  isPlanned: fc.boolean(),
});

async function make(
  client: SafefileClient,
  volume: string,
  root: string,
  { verb, name, other, text, mode }: Change,
  labels: Record<string, string>,
) {
  const at = `${root}/${name}`;
  const file = path.join(volume, at);
  const remove = (what: string) => client.remove(what, { recursive: true, labels });
  const write = () => client.write(at, Buffer.from(text), { mode, labels });
  const verbs = {
    write,
    remove: () => remove(at),
    replace: () => remove(`${root}/${name.split("/")[0]}`).then(write),
    mkdir: () => client.makeDirectory(at, { mode, labels }),
    move: () => client.move(at, `${root}/${other}`, { labels }),
    attributes: () => client.setAttributes(at, { setXattrs: { kind: Buffer.from(text) }, labels }),
    edit: () => writeFile(file, `edited ${text}`),
    rm: () => rm(file, { recursive: true }),
    "plain mkdir": () => mkdir(file, { recursive: true, mode }),
    chown: () => chmod(file, mode).then(() => chown(file, OWNER.uid, OWNER.gid)),
    link: () => client.link(at, `to/${text}`, { overwrite: true, labels }),
    symlink: () => symlink("no/where", file),
  };
  // Many random changes do not fit the tree.
  await verbs[verb]().catch(() => undefined);
}

test("random trees: a job does what its dry run lists and nothing else, and its undo gives the tree back", {
  timeout: 300_000 + 5_000 * RUNS,
}, async (t) => {
  const { client, volume } = await served(t);
  const actions: Record<string, number> = {};
  let trees = 0;
  const property = fc.asyncProperty(
    changes,
    changes,
    options,
    async (early, late, { kind, isPlanned, overwritePolicy, ...rest }) => {
      const top = String(trees++);
      const root = `${top}/tree`;
      const directory = path.join(volume, top);
      await mkdir(path.join(volume, root), { recursive: true });
      for (const each of early) await make(client, volume, root, each, {});
      const point = await now();
      const labels = { agent: "bot" };
      for (const each of late) await make(client, volume, root, each, labels);
      const ofKind: Record<typeof kind, Request> = {
        "in place": { point, overwritePolicy },
        extra: { point, overwritePolicy, deleteExtra: overwritePolicy !== NEVER },
        elsewhere: { point, overwritePolicy, targetPath: `${top}/else/where` },
        label: { point: { case: "undo", value: { labels } } },
      };
      const request = { path: root, tree: true, ...rest, ...ofKind[kind] } as Request;
      const before = await treeOf(directory);
      const files = await snapshotTree(directory);
      const dry = await run(client, { ...request, dryRun: true });
      await assertTree(directory, before);

      const done = await run(client, isPlanned ? planOf(dry.id) : request);
      const listed = ({ items }: typeof dry) =>
        items
          .map(({ path, action, type, sourceRevision, sizeBytes, error }) =>
            [path, action, type, sourceRevision, sizeBytes, error?.message].join(),
          )
          .sort();
      assert.deepEqual([done.state, listed(done)], [dry.state, listed(dry)]);
      const after = await snapshotTree(directory);
      for (const { path: at, action, sourceRevision } of dry.items) {
        const relative = at.slice(top.length + 1);
        actions[RestoreAction[action]] = (actions[RestoreAction[action]] ?? 0) + 1;
        if (action === RestoreAction.DELETED) assert.notEqual(after.get(relative)?.type, files.get(relative)?.type, at);
        if (action !== RestoreAction.RESTORED || after.get(relative)?.type === "directory") continue;
        const source = at.replace("else/where", "tree");
        if (after.get(relative)?.type === "symlink") {
          const { linkTarget } = await (sourceRevision
            ? client.getRevision(source, sourceRevision)
            : client.stat(source));
          assert.deepEqual(await readlink(path.join(volume, at), "buffer"), Buffer.from(linkTarget), at);
          continue;
        }
        // A file that another program wrote has no revision, so its copy has the bytes of the live file.
        const sha256 = sourceRevision
          ? Buffer.from((await client.readRevision(source, sourceRevision)).revision.sha256).toString("hex")
          : files.get(source.slice(top.length + 1))?.sha256;
        assert.ok(sha256, at);
        assert.equal(after.get(relative)?.sha256, sha256, at);
      }
      const changed = [...files, ...after].filter(
        ([name, { type }]) => type !== "directory" && !isDeepStrictEqual(files.get(name), after.get(name)),
      );
      for (const [name] of changed)
        assert.ok(
          ["RESTORED", "DELETED"].some((action) => dry.lines.includes(`${action} ${top}/${name}`)),
          `${name} was not listed`,
        );

      const undone = await run(client, undoOf(done.id));
      assert.deepEqual(
        undone.lines.filter((line) => !/^(RESTORED|DELETED)/.test(line)),
        [],
      );
      await assertTree(directory, before);
    },
  );
  await fc.assert(property, { numRuns: RUNS, seed: FIRST_SEED, endOnFailure: true });
  t.diagnostic(JSON.stringify(actions));
  assert.ok(actions.RESTORED && actions.DELETED);
});
