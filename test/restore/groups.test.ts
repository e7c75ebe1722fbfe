import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { OverwritePolicy, RestoreAction, type SafefileClient } from "@safefile/client";
import { eachOf } from "../../services/model/each.js";
import type { FilePath } from "../../services/model/path.js";
import { isWholeGroup, withGroups } from "../../services/restore/groups.js";
import { blank, type Step } from "../../services/restore/step.js";
import { Cluster } from "../crash/cluster.js";
import { Cleanup } from "../support/cleanup.js";
import { assertTree, now, planOf, run, start, treeOf, undoOf, watch } from "./jobs.js";

const stepOf = (sizeBytes: number, more: Partial<Step> = {}): Step => ({
  ...blank,
  path: "file" as FilePath,
  type: "file",
  action: "RESTORED",
  sizeBytes,
  change: { kind: "RESTORE" },
  ...more,
});

test("a group ends at 16 files, at 240 KiB, and at a step of another kind", () => {
  const groupsOf = (steps: readonly Step[]) => withGroups(steps).map(({ group }) => group);
  assert.deepEqual(groupsOf(Array(18).fill(stepOf(0))), [...Array(16).fill(0), 16, 16]);
  assert.deepEqual(groupsOf(Array(5).fill(stepOf(65_536))), [0, 0, 0, 3, 3]);
  for (const other of [
    stepOf(65_537),
    stepOf(1, { change: { kind: "DELETE" } }),
    stepOf(1, { change: { kind: "RESTORE", undoTo: 1 } }),
    stepOf(1, { change: undefined }),
  ])
    assert.deepEqual(groupsOf([stepOf(1), other, stepOf(1), stepOf(1)]), [0, undefined, 2, 2]);
  const first = stepOf(1, { makesParent: true });
  assert.deepEqual(groupsOf([first, first, stepOf(1), stepOf(1)]), [0, 0, 2, 2]);
});

test("I5: what a runner has left of a group is no group", () => {
  const steps = withGroups(Array(19).fill(stepOf(1)));
  const isWhole = (places: readonly number[]) =>
    isWholeGroup(
      places.map((place) => [place, steps[place] as Step]),
      steps,
    );
  assert.deepEqual(
    [
      [16, 17, 18],
      [16, 17],
      [17, 18],
      [16, 18],
    ].map(isWhole),
    [true, false, false, false],
  );
});

/** A tree whose files held their own names at `point`, and hold "new" now. */
async function spoiledTree(t: TestContext, files: number) {
  const cluster = await Cluster.start(Cleanup.of(t), 1, { leaseMs: 4_000, volumeLeaseMs: 0 });
  const client = cluster.clients[0] as SafefileClient;
  const names = Array.from({ length: files }, (_, number) => `top/${Math.floor(number / 25)}/${10_000 + number}`);
  const writeAll = async (textOf: (name: string) => string, mode: number): Promise<void> => {
    const writes = names.map((name) => ({ path: name, data: Buffer.from(textOf(name)), mode }));
    for await (const { error } of client.writeMany(writes)) assert.ifError(error);
  };
  await writeAll((name) => `first of ${name}.`, 0o640);
  const request = { path: "top", tree: true, point: await now() };
  await writeAll(() => "new", 0o600);
  const at = (name: string) => path.join(cluster.volume, name);
  const isBack = (name: string) => existsSync(at(name)) && readFileSync(at(name), "utf8") === `first of ${name}.`;
  return { cluster, client, names, request, at, isBack };
}

const operationsOf = async (client: SafefileClient, names: readonly string[]): Promise<number> =>
  new Set(await Promise.all(names.map(async (name) => (await client.stat(name)).etag))).size;

test("small files go back in groups, each with its own revision, and the undo gives the tree back", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 64);
  const [edited, lost] = names as [string, string];
  writeFileSync(at(edited), "edited");
  rmSync(at(lost));
  await client.setAttributes(names[2] as string, { setXattrs: { kind: Buffer.from("new") } });
  const before = await treeOf(at("top"));
  const { id, state, items } = await run(client, request);
  assert.equal(state, "SUCCEEDED");
  assert.deepEqual(names.filter(isBack), names);
  assert.equal(await operationsOf(client, names), 4);
  const revisions = new Map(items.map(({ path, revision }) => [path, revision]));
  assert.deepEqual(
    names.map((name) => revisions.get(name)),
    [4n, 4n, 4n, ...Array(61).fill(3n)],
  );
  assert.equal(Buffer.from((await client.readRevision(edited, 3)).bytes).toString(), "edited");
  assert.equal((await run(client, undoOf(id))).state, "SUCCEEDED");
  await assertTree(at("top"), before);
});

test("the first files of lost directories go back in groups, too, and the undo removes those directories", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 100);
  rmSync(at("top"), { recursive: true });
  const { id, state } = await run(client, request);
  assert.deepEqual([state, names.filter(isBack)], ["SUCCEEDED", names]);
  assert.equal(await operationsOf(client, names), 1 + 96 / 16);
  assert.equal((await run(client, undoOf(id))).state, "SUCCEEDED");
  assert.ok(!existsSync(at("top")));
});

test("a file that is in the way or has changed since the plan costs no other file of its group", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 64);
  const plan = await run(client, { ...request, dryRun: true });
  const changed = [names[3], names[20], names[21]] as [string, string, string];
  await client.write(changed[0], Buffer.from("later"));
  writeFileSync(at(changed[1]), "later");
  rmSync(at(changed[2]));
  mkdirSync(at(changed[2]));
  const { items } = await run(client, planOf(plan.id));
  assert.deepEqual(
    items.flatMap(({ action, path }) => (action === RestoreAction.RESTORED ? [] : path)).sort(),
    changed,
  );
  assert.deepEqual(
    names.filter((name) => !isBack(name.replace(changed[2], "none"))),
    changed,
  );
  assert.equal(await operationsOf(client, names.slice(32)), 2);
});

test("missing files that must replace nothing, and files beside writers, go back one by one", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 20);
  await run(client, { ...request, allowWriters: true });
  assert.equal(await operationsOf(client, names), 20);
  for (const name of names) rmSync(at(name));
  await run(client, { ...request, overwritePolicy: OverwritePolicy.NEVER });
  assert.deepEqual([names.filter(isBack), await operationsOf(client, names)], [names, 20]);
});

test("I9: a damaged record costs no other file of its group", async (t) => {
  const { cluster, names, request, at, isBack } = await spoiledTree(t, 20);
  await cluster.running[0]?.replica.stop();
  const [journal = ""] = readdirSync(at(".safefile/journal"));
  const segment = at(`.safefile/journal/${journal}/${readdirSync(at(`.safefile/journal/${journal}`))[0]}`);
  const bytes = readFileSync(segment);
  bytes.write("F", bytes.indexOf(`first of ${names[7]}.`));
  writeFileSync(segment, bytes);
  const { lines } = await run((await cluster.add(0)).client, request);
  assert.deepEqual(lines, names.map((name, number) => `${number === 7 ? "FAILED" : "RESTORED"} ${name}`).sort());
  assert.deepEqual(names.filter(isBack), names.toSpliced(7, 1));
});

test("I5, I16: through kills among its groups, a job restores each file once and reports it once", async (t) => {
  const { cluster, names, request, at, isBack, ...first } = await spoiledTree(t, 1_200);
  let { client } = first;
  // A later runner cannot repeat a group with a missing file, so it has to find out what became of it.
  const lost = names.slice(0, 320).filter((_, number) => number % 8 === 0);
  for (const name of lost) rmSync(at(name));
  const id = await start(client, request);
  for (const name of [names[0], names[700]] as string[]) {
    // Without a pause, so that the kill comes before the log has this file.
    const isReached = name === names[0] ? () => names.some(isBack) : () => isBack(name);
    for (const untilMs = performance.now() + 60_000; !isReached(); ) assert.ok(performance.now() < untilMs);
    await cluster.running[0]?.replica.kill();
    ({ client } = await cluster.add(0));
  }
  const { state, lines } = await watch(client, id);
  assert.deepEqual([state, lines], ["SUCCEEDED", names.map((name) => `RESTORED ${name}`).sort()]);
  assert.deepEqual(names.filter(isBack), names);
  await eachOf(names, 16, async (name) =>
    assert.equal((await client.stat(name)).revision, lost.includes(name) ? 4n : 3n, name),
  );
  assert.ok((await client.getRestore(id)).takeovers > 0);
});
