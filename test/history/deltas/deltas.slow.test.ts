import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { rewrite } from "../../../services/history/compaction/rewrite.js";
import { deltasOn, holdersOf } from "../../../services/history/deltas/dependents.js";
import type { HistoryDependencies } from "../../../services/history/dependencies.js";
import { Throttle } from "../../../services/history/packs/throttle.js";
import { RetentionPlan } from "../../../services/history/retention/plan.js";
import { Layouts } from "../../../services/history/store/layouts.js";
import { ContentCorruptError } from "../../../services/storage/objects/store.js";
import { findingsOf, flip, stored } from "../../integrity/verify/store.js";
import { type Core, type CoreOptions, type Tamper, World } from "../../support/core.js";
import { policy, prune } from "../kept.js";
import { noise } from "../packs/fixture.js";
import { Quota } from "../quota.js";
import { at, bytesIn, contentOf, Edits, readOf } from "./edits.js";

const SIZE_BYTES = 1_200_000;
const SCRIPT = fileURLToPath(new URL("../../../../scripts/read-pack.ts", import.meta.url));

/** A volume with the large file "log". */
async function site(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  const core = await world.core(options);
  await core.replay.runIfNeeded();
  const edits = new Edits(core);
  await edits.write("log", noise("log", SIZE_BYTES));
  const largePacks = () =>
    stored(world.root, "history/packs/*").filter((file) => readFileSync(file).length > SIZE_BYTES / 2);
  return { world, root: world.root, core, edits, largePacks };
}

/** Rewrites a revision's pack without that revision, and merges no other pack into it. */
async function leaveOut(core: Core, name: string, revision: number): Promise<void> {
  const { history, revisions } = core;
  const path = at(name);
  const { manifest } = await history.manifests.current();
  const { record } = await revisions.find(path, revision);
  const found = await new Layouts(history.packs, manifest).find({ operation: record.operation, path, revision });
  const sources = manifest.packs.filter(({ name }) => name === found?.pack.name);
  const expired = [
    {
      path,
      pack: sources[0]!.name,
      first: revision,
      last: revision,
      sizeBytes: 0,
      fromMs: 0,
      untilMs: 0,
      generation: 0,
      untilGeneration: 0,
    },
  ];
  const dependencies = Reflect.get(history, "dependencies") as HistoryDependencies;
  const plan = new RetentionPlan(dependencies, manifest, "", Date.now(), new Throttle(0));
  const wanted = { sources, expired, plan, throttle: new Throttle(0), nowMs: Date.now() };
  await rewrite(dependencies, manifest, wanted);
  await history.compact();
}

test("an append or patch adds its own bytes, and a move, chmod, copy or rollback none, in journals and in packs", async (t) => {
  const { root, core, edits, largePacks } = await site(t);
  await core.history.compact();
  const large = largePacks();
  const inRecord = [
    () => edits.append("log", "line"),
    () => edits.patch("log", [{ offset: 500_000, lengthBytes: 9, data: Buffer.from("patch") }]),
    () => edits.chmod("log", 0o640),
    () => edits.move("log", "log.1"),
  ];
  for (const change of [...inRecord, () => edits.copy("log.1", "log"), () => edits.rollback("log", 2)]) {
    await change();
    if (inRecord.includes(change)) assert.equal(bytesIn(root, "objects/*/*"), 0);
    await core.history.compact();
    assert.deepEqual(largePacks(), large);
    assert(bytesIn(root, "history/packs/*") < SIZE_BYTES + 20_000);
  }
  await edits.check();
  const read = execFileSync(process.execPath, [SCRIPT, root, "log.1", "1"], { maxBuffer: 2 * SIZE_BYTES });
  assert(read.equals(edits.live.get("log.1")!));

  await edits.write("other", noise("other", 100_000));
  await core.history.compact();
  const { record } = await core.revisions.find(at("log"), 3);
  const { manifest } = await core.history.manifests.current();
  const holders = await holdersOf(core.history.packs, manifest, [
    { operation: record.operation, path: at("log"), revision: 3 },
  ]);
  assert.deepEqual(
    holders.map(({ path, revision }) => `${path} ${revision}`),
    ["log 1", "log 2", "log 4", "log 6", "log 7", "log.1 1"],
  );
});

test("the search for borrowers asks a pack once, however many paths have expired", async (t) => {
  const world = await World.start(t);
  const edits = new Edits(await world.core());
  for (const name of ["a", "b", "c"]) await edits.write(name, noise(name, 100_000));
  for (const name of ["a", "b", "c"]) await edits.append(name, "line");
  const { history } = edits.core;
  await history.compact();
  const names = ["c", ...Array.from({ length: 1000 }, (_, number) => `small/${number}`), "a"];
  const expired = names.map((name) => ({ path: at(name), first: 1, last: 1 }));
  const { mock } = t.mock.method(history.packs, "file");
  const deltas = await deltasOn(history.packs, history.manifests.known.manifest, expired);
  assert.deepEqual(
    deltas
      .map(
        ({ deltaBase, dependent }) => `${deltaBase.path} ${deltaBase.revision} ${dependent.path} ${dependent.revision}`,
      )
      .sort(),
    ["a 1 a 2", "c 1 c 2"],
  );
  assert.equal(mock.callCount(), 1);
});

test("retention leaves a lender while that frees nothing, and then hands its bytes over once", async (t) => {
  const { root, core, edits, largePacks } = await site(t);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  await core.history.compact();
  const large = largePacks();
  for (let line = 0; line < 6; line++) {
    await edits.append("log", `line ${line}`);
    await core.history.runPeriodic();
    assert.deepEqual(largePacks(), large);
  }
  await edits.append("log", "the newest line");
  await prune(core);
  assert.deepEqual(
    (await edits.kept("log")).map(({ revision }) => revision),
    [8, 7],
  );
  assert(bytesIn(root, "history/packs/*") < SIZE_BYTES + 20_000);
  await edits.check();
});

test("H15: a lender that is left out of its pack alone hands its bytes to borrowers in other packs", async (t) => {
  const { root, core, edits } = await site(t);
  await core.history.compact();
  await edits.append("log", "one");
  await core.history.compact();
  await edits.append("log", "two");
  await edits.move("log", "moved");
  await core.history.compact();
  await leaveOut(core, "log", 1);
  await leaveOut(core, "log", 2);
  assert.deepEqual(
    (await edits.kept("log")).map(({ revision }) => revision),
    [3],
  );
  assert(bytesIn(root, "history/packs/*") < SIZE_BYTES + 20_000);
  await edits.check();
});

test("the bytes of a lender are copied once, although its heirs in other packs have expired, too", async (t) => {
  const large = new Set<string>();
  const look = (): void => {
    // By its operation, which a draft keeps when it is renamed.
    for (const file of largePacks()) large.add(/\.[0-9A-Z]{26}\.[0-9]+/.exec(file)![0]);
  };
  let largePacks = (): string[] => [];
  const tamper: Tamper = {
    syncDirectory: (real, name) => {
      if (name.at.endsWith("packs")) look();
      return real.syncDirectory(name);
    },
  };
  const { core, edits, ...rest } = await site(t, { tamper });
  ({ largePacks } = rest);
  for (const lines of [["two", "three"], ["four", "five", "six"], []]) {
    await core.history.compact();
    for (const line of lines) await edits.append("log", line);
  }
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  assert.equal((await core.history.applyRetention({ path: at("log"), dryRun: false })).revisionsRemoved, 4);
  assert.equal(large.size, 2);
  assert.equal(largePacks().length, 1);
  await edits.check();
});

test("I19: a lender outlasts the absence of the pack that borrows from it, and retention goes on", async (t) => {
  const { world, root, core, edits } = await site(t);
  await edits.write("log", noise("lender", 100_000));
  await core.history.compact();
  await edits.append("log", "line");
  const dependent = edits.live.get("log")!;
  await core.history.compact();
  const { name } = (await core.history.manifests.current()).manifest.packs.find(({ hasLoans }) => hasLoans)!;
  for (const text of ["four", "five", "six"]) await edits.write("log", Buffer.from(text));
  await core.history.pin(at("log"), 3, true);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  await core.history.compact();
  const file = `${root}/.safefile/history/packs/${name}`;
  const backup = readFileSync(file);
  rmSync(file);
  const other = await world.core();
  // Any older content may be a delta base of that pack, so only "four" goes.
  assert.equal((await prune(other)).revisionsRemoved, 1);
  writeFileSync(file, backup);
  assert(dependent.equals(await readOf(other, await contentOf(other, "log", 3))));
  assert.equal((await prune(other)).revisionsRemoved, 2);
  assert(dependent.equals(await readOf(other, await contentOf(other, "log", 3))));
});

test("a long chain in a journal is cut by an object, and takes few hops in its pack", async (t) => {
  const { root, core, edits } = await site(t, { config: { inlineBytesMax: 100 } });
  await edits.write("short", noise("short", 20_000));
  for (let edit = 0; edit < 70; edit++) {
    await edits.patch("short", [{ offset: 200 * edit, lengthBytes: 3, data: Buffer.from("new") }]);
    assert(Number(await core.store.linksOf(await contentOf(core, "short", 0))) <= 64);
  }
  assert.equal(bytesIn(root, "objects/*/*"), SIZE_BYTES + 2 * 20_000);
  await core.history.compact();
  const layouts = new Layouts(core.history.packs, (await core.history.manifests.current()).manifest);
  for (const { record, revision } of (await core.revisions.page(at("short"), 0, 100)).revisions) {
    const hops = (await layouts.at({ operation: record.operation, path: at("short"), revision })).deltaBases.length;
    assert(hops <= 6 && hops > 0 === revision > 1, `${hops} hops from revision ${revision}`);
  }
  await edits.check();
});

test("I9: a range needs only its blocks, of an object, a lender or a pack, and has no damaged byte", async (t) => {
  const { root, core, edits } = await site(t);
  await edits.append("log", "line");
  const bytes = edits.live.get("log")!;
  const check = async (file: string): Promise<void> => {
    const before = flip(file, 1_100_000);
    for (const revision of [1, 2]) {
      const content = await contentOf(core, "log", revision);
      assert(bytes.subarray(260_000, 270_000).equals(await readOf(core, content, 260_000, 10_000)));
      await assert.rejects(core.store.read(content, 1_099_000, 2000).next(), ContentCorruptError);
    }
    writeFileSync(file, before);
  };
  await check(stored(root, "objects/*/*")[0]!);
  await core.history.compact();
  await check(stored(root, "history/packs/*").find((file) => !file.endsWith(".heads"))!);
});

test("a change whose base is damaged in the store takes the live file, and is stored whole", async (t) => {
  const { root, core, edits } = await site(t);
  await edits.append("log", "one");
  flip(stored(root, "objects/*/*")[0]!, 5);
  await edits.append("log", "two");
  const content = await contentOf(core, "log", 0);
  assert("object" in content.body && !content.body.delta);
  assert(edits.live.get("log")!.equals(await readOf(core, content)));
});

for (const isPacked of [false, true])
  test(`verification names the borrowers of a damaged ${isPacked ? "pack" : "object"}, and repairs them with it`, async (t) => {
    const { world, root, core, edits, largePacks } = await site(t);
    for (const line of ["one", "two"]) {
      if (isPacked) await core.history.compact();
      await edits.append("log", line);
    }
    flip((isPacked ? largePacks() : stored(root, "objects/*/*"))[0]!, 1000);
    // The first replica has the sound block in its cache.
    const other = await world.core();
    const found = await findingsOf(other, { dryRun: true });
    assert.deepEqual(found.flatMap(({ revision }) => revision ?? []).sort(), [1, 2, 3]);
    assert((await findingsOf(other)).every(({ repaired }) => repaired));
    assert.deepEqual(await findingsOf(other), []);
    await edits.check(other);
  });

test("a borrower is repaired from its live file when its lender has no copy", async (t) => {
  const { world, core, edits, largePacks } = await site(t);
  await core.history.compact();
  await edits.patch("log", [{ offset: 7, lengthBytes: 1, data: Buffer.from("patch") }]);
  await core.history.compact();
  flip(largePacks()[0]!, 1000);
  const other = await world.core();
  await findingsOf(other);
  assert.deepEqual(
    (await findingsOf(other)).map(({ revision }) => revision),
    [1],
  );
  assert(edits.live.get("log")!.equals(await readOf(other, await contentOf(other, "log", 2))));
});

test("I20: on a full volume a lender stays in its object, is checked for a range, and goes once there is room", async (t) => {
  const world = await World.start(t);
  const quota = new Quota(world.root, 12 * 1024 * 1024);
  const core = await world.core({ tamper: quota.tamper, config: { compactBytesPerSecond: 0 } });
  await core.reserve.fill();
  const edits = new Edits(core);
  for (const seed of [1, 2]) await edits.write("log", noise(seed, 3_000_000));
  for (const line of ["one", "two"]) await edits.append("log", line);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  quota.fill("bytes", "inodes");
  assert.equal((await prune(core)).revisionsRemoved, 1);
  await edits.check();
  const [object = ""] = stored(world.root, "objects/*/*");
  const before = flip(object, 5);
  await assert.rejects(core.store.read(await contentOf(core, "log", 4), 0, 10).next(), ContentCorruptError);
  writeFileSync(object, before);

  quota.lift();
  await core.reserve.fill();
  assert.equal((await prune(core)).revisionsRemoved, 1);
  await edits.check();
});

test("I1: a replay brings back files that borrow from journals and from a pack, whatever retention has removed", async (t) => {
  const { world, root, core, edits } = await site(t);
  await core.history.setPolicies(() => [policy({ last: 1 })]);
  for (const line of ["one", "two", "three"]) await edits.append("log", line);
  await prune(core);
  await edits.append("log", "four");
  await edits.move("log", "moved");
  await edits.patch("moved", [{ offset: 0, lengthBytes: 5, data: Buffer.from("first") }]);
  await edits.write("new", noise("new", 100_000));
  await edits.append("new", "line");
  const cut = `${root}-cut`;
  execFileSync("cp", ["-a", root, cut]);
  world.cleanup.defer(() => rmSync(cut, { recursive: true }));
  truncateSync(`${cut}/moved`);
  rmSync(`${cut}/new`);
  const after = await world.on(cut).core({ bootId: "00000000-0000-4000-8000-000000000001" });
  assert.equal((await after.replay.runIfNeeded())?.republished, 2);
  for (const [path, bytes] of edits.live) assert(bytes.equals(readFileSync(`${cut}/${path}`)), path);
  await edits.check(after);
});
