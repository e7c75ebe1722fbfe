/** Snapshots beside retention, forgetting, purges and verification. */

import assert from "node:assert/strict";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { permitOf } from "../../../services/admission/shares.js";
import { rewrite } from "../../../services/history/compaction/rewrite.js";
import { Throttle } from "../../../services/history/packs/throttle.js";
import { Uncaptured } from "../../../services/history/snapshots/uncaptured.js";
import { Verification } from "../../../services/integrity/verify/verification.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Snapshot } from "../../../services/model/snapshot.js";
import { Timeline } from "../../../services/read/query/timeline.js";
import { Rng } from "../../locks/leases/rng.js";
import { type Core, toWrite, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import { FIRST_SEED } from "../../support/seed.js";
import { allSnapshots, setSnapshots, snapshotOf } from "../catalog/fixture.js";
import { put, retire } from "../cold/fixture.js";
import { at } from "../deltas/edits.js";
import { FAST, forgetAtOnce, numbersOf, purge } from "../forget/fixture.js";
import { assertTidy, pack, policy, prune, textOf, upTo } from "../kept.js";
import { snap, textIn } from "./fixture.js";

const ROUNDS = Number(process.env.SAFEFILE_TEST_ROUNDS ?? 100);

const keepLeast = (core: Core) => core.history.setPolicies(() => [policy({ last: 1 })]);

/** Writes `count` revisions of `a`, with a snapshot after each. */
async function snapEachRevision(core: Core, count: number): Promise<Snapshot[]> {
  const snapshots: Snapshot[] = [];
  for (const revision of upTo(count)) {
    await core.write("a", textOf("a", revision));
    snapshots.push(await snap(core, `s${revision}`));
  }
  return snapshots;
}

async function findingsOf(core: Core): Promise<string[]> {
  const wanted = { tree: "" as const, dryRun: true, bytesPerSecond: 0, recordBytesMax: 1 << 24 };
  const messages: string[] = [];
  for await (const { message } of new Verification(core, { ...wanted, signal: AbortSignal.timeout(60_000) }).findings())
    messages.push(message);
  return messages;
}

test("H18: through random changes, merges and retention, each snapshot reads back, and nothing else is kept", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  const rng = new Rng(FIRST_SEED);
  const files = ["t/a", "t/b", "t/c", "u"];
  const live = new Map<string, { revision: number; text: string | undefined }>();
  const taken = new Map<Snapshot, typeof live>();
  const has = ({ path }: Snapshot, file: string): boolean => file.startsWith(path);
  const check = async (): Promise<void> => {
    for (const [snapshot, then] of taken)
      for (const file of files.filter((each) => has(snapshot, each)))
        assert.equal(await textIn(core, snapshot, file), then.get(file)?.text, `${file} in ${snapshot.name}`);
  };
  await keepLeast(core);
  for (let round = 0; round < ROUNDS; round++) {
    const what = rng.below(100);
    const file = files[rng.below(files.length)]!;
    const { revision = 0, text } = live.get(file) ?? {};
    const made = (next: string | undefined) => live.set(file, { revision: revision + 1, text: next });
    if (what < 12 && text !== undefined) {
      await core.remove(file);
      made(undefined);
    } else if (what < 40 && text !== undefined) {
      // An append is stored as a delta against the revision before it.
      await core.changeAll([
        { ...toWrite(file, ""), kind: "APPEND", source: { from: "append", bytes: Buffer.from(`+${round}`) } },
      ]);
      made(`${text}+${round}`);
    } else if (what < 75) {
      await core.write(file, textOf(file, round).repeat(20));
      made(textOf(file, round).repeat(20));
    } else if (what < 85) taken.set(await snap(core, `s${round}`, { path: at(what % 2 ? "t" : "") }), new Map(live));
    else if (what < 89 && taken.size > 0) {
      const snapshot = [...taken.keys()][rng.below(taken.size)]!;
      await core.history.snapshotting.delete(snapshot);
      taken.delete(snapshot);
    } else if (what < 95) await core.history.compact({ mergeAll: what % 2 === 0 });
    else await prune(core).then(check);
  }
  await check();
  await prune(core);
  await check();
  for (const [file, { revision }] of live) {
    const needed = [...taken].flatMap(([snapshot, then]) => (has(snapshot, file) && then.get(file)?.revision) || []);
    const kept = [...new Set([...needed, revision - 1, revision])].filter(Boolean).sort((a, b) => a - b);
    assert.deepEqual(await numbersOf(core, file), kept, file);
  }
  assert.deepEqual(await findingsOf(core), []);
  await assertTidy(core);
});

test("the end of a snapshot makes its tree due, and a jump of the clock ends none", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await keepLeast(core);
  const snapshots: Snapshot[] = [];
  for (const revision of upTo(5)) {
    await put(core, "a", revision);
    if (revision < 4) snapshots.push(await snap(core, `s${revision}`, revision === 3 ? { lifetimeMs: 3_600_000 } : {}));
  }
  const due = () => core.history.manifests.known.manifest.dueTrees?.map(({ path }) => path) ?? [];
  const kept = () => prune(core).then(() => numbersOf(core, "a"));
  await core.history.runPeriodic();
  assert.deepEqual([due(), await kept()], [[], [1, 2, 3, 4, 5]]);
  await core.history.snapshotting.delete(snapshots[1]!);
  assert.deepEqual([due(), await kept()], [[""], [1, 3, 4, 5]]);
  await assert.rejects(textIn(core, snapshots[1]!, "a"), /has removed/, "an older revision is no answer");

  const laterMs = Date.now() + 2 * 3_600_000;
  const jump = t.mock.method(Date, "now", () => laterMs);
  assert.deepEqual(await kept(), [1, 3, 4, 5]);
  jump.mock.restore();
  t.mock.getter(core.time, "nowMs", () => laterMs);
  await core.history.runPeriodic();
  assert.deepEqual(
    (await allSnapshots(core.history)).map(({ name }) => name),
    ["s1"],
  );
  assert.deepEqual(await kept(), [1, 4, 5]);
});

test("a hold keeps the revisions of a snapshot that is deleted meanwhile, and comes too late afterwards", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await keepLeast(core);
  await put(core, "a", 1);
  const snapshot = await snap(core, "s");
  for (const revision of upTo(5, 2)) await put(core, "a", revision);
  await core.history.hold("restore", "", snapshot);
  await core.history.snapshotting.delete(snapshot);
  await assert.rejects(core.history.hold("late", "", snapshot), { reason: "BACKUP_VERSION" });
  await prune(core);
  assert.deepEqual(await numbersOf(core, "a"), [1, 4, 5]);
  await core.history.release("restore");
  await prune(core);
  assert.deepEqual(await numbersOf(core, "a"), [4, 5]);
});

test("H18: a deleted path is forgotten unless a snapshot has a file there", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  for (const file of ["before", "needed"]) await put(core, file, 1);
  await core.remove("before");
  const snapshot = await snap(core, "s");
  await put(core, "after", 1);
  for (const file of ["needed", "after"]) await core.remove(file);
  await core.announced();
  await retire(core);
  await forgetAtOnce(core);
  const planned = await prune(core, true);
  const done = await prune(core);
  assert.deepEqual(done.removed, planned.removed);
  assert.deepEqual(
    done.removed.map(({ path }) => path),
    ["after", "before"],
  );
  await put(core, "before", 1);
  await core.history.compact();
  assert.deepEqual(
    [await textIn(core, snapshot, "before"), await textIn(core, snapshot, "needed")],
    [undefined, textOf("needed", 1)],
  );
  await core.history.snapshotting.delete(snapshot);
  await until(async () => {
    await core.history.runPeriodic();
    return (await numbersOf(core, "needed")).length === 0;
  });
});

test("a purge leaves what snapshots have, and names them", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  for (const revision of upTo(2)) await put(core, "secret", revision);
  const snapshots = [await snap(core, "one"), await snap(core, "two")];
  await snap(core, "elsewhere", { path: at("other") });
  await put(core, "secret", 3);
  await core.remove("secret");
  await core.announced();
  const { remaining } = await purge(core, "secret");
  assert.deepEqual(remaining, [{ path: "secret", revision: 2, reason: "SNAPSHOT", snapshots: ["one", "two"] }]);
  assert.deepEqual(await numbersOf(core, "secret"), [2, 4]);
  assert.equal(await textIn(core, snapshots[0]!, "secret"), textOf("secret", 2));
  for (const snapshot of snapshots) await core.history.snapshotting.delete(snapshot);
  assert.deepEqual((await purge(core, "secret")).remaining, []);
  assert.deepEqual(await numbersOf(core, "secret"), []);
});

test("H18: verification finds a snapshot whose revision was removed", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await keepLeast(core);
  await put(core, "a", 1);
  const snapshot = await snap(core, "old");
  await core.history.snapshotting.delete(snapshot);
  for (const revision of upTo(4, 2)) await put(core, "a", revision);
  const later = await snap(core, "new");
  await prune(core);
  await setSnapshots(core.history.manifests, [snapshot, later]);
  assert.deepEqual(await findingsOf(core), [
    "One of the removed revisions 1 to 2 of a is still needed. It is part of the snapshot old.",
  ]);
});

for (const isMerged of [false, true])
  test(`H12, H18: verification finds a needed gap, and searches once at most for each, in ${isMerged ? "one pack" : "many packs"}`, async (t) => {
    const core = await (await World.start(t)).core(FAST);
    await keepLeast(core);
    const snapshots: Snapshot[] = [];
    for (const round of upTo(8)) {
      await put(core, "a", 3 * round - 2);
      // It lies in a gap, and does not have the path.
      await snap(core, `elsewhere-${round}`, { path: at("other") });
      for (const revision of upTo(3 * round, 3 * round - 1)) await put(core, "a", revision);
      snapshots.push(await snap(core, `s${round}`));
    }
    const all = await allSnapshots(core.history);
    await core.history.snapshotting.delete(snapshots[4]!);
    await prune(core);
    if (isMerged) await core.history.compact({ mergeAll: true });
    const searches = t.mock.method(core.journals.packed, "revisionAt").mock;
    assert.deepEqual(await findingsOf(core), []);
    assert.ok(searches.callCount() <= (isMerged ? 0 : snapshots.length), `${searches.callCount()} searches`);
    await setSnapshots(core.history.manifests, all);
    const [finding, ...more] = await findingsOf(core);
    assert.match(finding ?? "", /^One of the removed revisions 1[34] to 1[57] of a .* the snapshot s5\.$/);
    assert.deepEqual(more, []);
  });

test("verification searches once for the gaps before a snapshot, and gives callers a turn before that", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  // A merge of every other pack interleaves the revisions.
  for (const revision of upTo(10)) {
    await core.write("a", textOf("a", revision));
    await pack(core);
  }
  const dependencies = Reflect.get(core.history, "dependencies");
  const { packs } = core.history.manifests.known.manifest;
  for (const rest of [0, 1]) {
    const { manifest } = await core.history.manifests.current();
    const sources = packs.filter((_, index) => index % 2 === rest);
    await rewrite(dependencies, manifest, { sources, expired: [], throttle: new Throttle(0), nowMs: Date.now() });
  }
  await snap(core, "s");
  await keepLeast(core);
  await core.history.applyRetention({ path: at("a"), dryRun: false });
  const steps: string[] = [];
  const { packed } = core.journals;
  const { revisionAt } = packed;
  t.mock.method(Throttle.prototype, "spend", async (sizeBytes: number) => void steps.push(`spend ${sizeBytes}`));
  t.mock.method(packed, "revisionAt", (...values: Parameters<typeof revisionAt>) => {
    steps.push("search");
    return revisionAt.apply(packed, values);
  });
  assert.deepEqual(await findingsOf(core), []);
  assert.deepEqual(
    steps.filter((_, index) => steps[index + 1] === "search"),
    ["spend 0", "spend 0"],
  );
});

test("a snapshot whose pack is lost gives no older revision", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const snapshots: Snapshot[] = [];
  for (const revision of upTo(3)) {
    await put(core, "a", revision);
    snapshots.push(await snap(core, `s${revision}`));
  }
  await rm(`${world.root}/.safefile/history/packs/${core.history.manifests.known.manifest.packs[1]?.name}`);
  const other = await world.core(FAST);
  await assert.rejects(textIn(other, snapshots[1]!, "a"), /is lost/);
  assert.equal(await textIn(other, snapshots[2]!, "a"), textOf("a", 3));
  // The lost revision may have counted in the first one, too.
  await assert.rejects(textIn(other, snapshots[0]!, "a"), /is lost/);
  assert.notDeepEqual(await findingsOf(other), []);
});

test("the count of snapshots is limited, but not for other callers, and one that has expired frees its place", async (t) => {
  const { history } = await (await World.start(t)).core(FAST);
  const take = (name: string, identity: string) => {
    const spec = { name, path: "" as const, exclude: [], identity, requestId: name, hasCapture: true };
    const left = { uncaptured: [], leftOut: 0 };
    return history.snapshotting.create({ ...spec, lifetimeMs: undefined }, permitOf({ identity }), left);
  };
  const many = upTo(100_000).map((id) => snapshotOf(id, `w/${id % 10_000}`, { identity: "amy", generation: 0 }));
  await setSnapshots(history.manifests, many);
  await assert.rejects(take("more", "amy"), /100000 snapshots on one volume\. You \(amy\) hold 100000/);
  await history.snapshotting.delete(await take("theirs", "bob"));
  await history.snapshotting.revise("w/1", (all) => all.with(0, { ...all[0]!, expireMs: 1 }));
  assert.equal((await take("s1", "amy")).expireMs, undefined);
  assert.equal((await history.catalog()).state.totals.snapshots, 100_000);
});

test("many paths that were left out are folded into directories, which still cover them", () => {
  const uncaptured = new Uncaptured();
  const paths = ["t/alone", ...upTo(500).map((each) => `t/deep/d${each % 3}/file-${each}`)];
  for (const path of paths) uncaptured.add(path);
  assert.ok(uncaptured.paths.join().length <= 2048 && uncaptured.paths.includes("t/alone"));
  for (const path of paths)
    assert.ok(
      uncaptured.paths.some((tree) => `${path}/`.startsWith(`${tree}/`)),
      path,
    );
});

test("a read at a snapshot does not go through the changes since", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await core.write("a", textOf("a", 1));
  const snapshot = await snap(core, "s");
  for (const revision of upTo(120, 2)) {
    await core.write("a", textOf("a", revision));
    if (revision % 40 === 0) await core.history.compact();
  }
  const point = { timeMs: 0, askedMs: 0, snapshot };
  const { mock } = t.mock.method(core.heads, "headAt");
  for (const next of [2, 119]) {
    mock.resetCalls();
    const then = await new Timeline(core.revisions).at(at("a"), point);
    assert.deepEqual([then.revision?.revision, then.next?.revision], [1, next]);
    assert.ok(mock.callCount() < 10, `${mock.callCount()} records were read`);
    await keepLeast(core);
    await prune(core);
  }
});

test("a read at a snapshot asks only the packs from about its time", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  const snapshots = await snapEachRevision(core, 16);
  assert.equal(core.history.manifests.known.manifest.packs.length, 16);
  const { mock } = t.mock.method(core.history.packs, "ranges");
  for (const [index, snapshot] of snapshots.entries()) {
    mock.resetCalls();
    assert.equal(await core.revisions.numberIn(snapshot, at("a")), index + 1);
    assert.ok(mock.callCount() <= 6, `${mock.callCount()} packs were asked for ${snapshot.name}`);
  }
});

test("H17: a snapshot whose date is wrong has the same revisions", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  const snapshots = await snapEachRevision(core, 10);
  for (const timeMs of [1, Date.now() + 3_600_000]) {
    const misdated = snapshots.map((each) => ({ ...each, timeMs }));
    await setSnapshots(core.history.manifests, misdated);
    assert.deepEqual(await Promise.all(misdated.map((each) => core.revisions.numberIn(each, at("a")))), upTo(10));
  }
});

test("a snapshot does not take a file for absent that a purge has forgotten since its capture", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  await mkdir(`${world.root}/t`);
  for (const name of ["kept", "mistake"]) await writeFile(`${world.root}/t/${name}`, name);
  await core.captures.capture({ tree: "t" as FilePath });
  await purge(core, "t/mistake", { keepsLive: true });
  const { uncaptured, leftOut } = await snap(core, "after", { path: "t" as FilePath });
  assert.deepEqual([uncaptured, leftOut], [["t/mistake"], 1]);
  assert.deepEqual((await snap(core, "without", { path: "t" as FilePath, exclude: ["mistake"] })).uncaptured, []);
});
