/** What `--make-room` drops, and what it never does. The volume only reports little space, so no root is needed. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Role } from "../../../services/model/snapshot.js";
import type { RestoreRequest } from "../../../services/restore/request.js";
import { StepExecutor } from "../../../services/restore/run/step-executor.js";
import { TransactionExecutor } from "../../../services/restore/run/transaction-executor.js";
import { allSnapshots } from "../../history/catalog/fixture.js";
import { all } from "../../support/all.js";
import { type Tamper, World } from "../../support/core.js";
import { spillFrom } from "../../support/small-spills.js";
import { now } from "../jobs.js";
import { assertSoundStore, restorerOf } from "./restorer.js";

spillFrom(2);

const MIB = 1024 * 1024;
const { signal } = new AbortController();
const photo = (mib = 1) => Buffer.concat([Buffer.from("ffd8ffe0", "hex"), randomBytes(mib * MIB)]);
const noise = (mib = 1) => Buffer.concat([Buffer.alloc(8, 1), randomBytes(mib * MIB)]);

/** The tree `top`, with a photo for each name and a snapshot of that. */
async function fixture(t: TestContext, sizesMib: Record<string, number>) {
  const world = await World.start(t);
  const disk = { sizeBytes: 16 * MIB, freeBytes: 1024 * MIB };
  const tamper: Tamper = {
    space: (real) =>
      Object.assign(real.space!(), { capacity: async () => ({ ...disk, inodes: 1e6, inodesFree: 1e6 }) }),
  };
  const core = await world.core({ tamper, config: { reserveBytes: 0 } });
  const restoreTo = restorerOf(core);
  const path = "top" as FilePath;
  const at = (name: string) => `${world.root}/top/${name}`;
  const write = (name: string, bytes: Buffer) => fs.writeFileSync(at(name), bytes);
  const capture = () =>
    core.captures.capture({ tree: path, exclude: [], identity: "", labels: {}, traceId: "", signal });
  const snapshot = (name: string, role?: Role, hasCapture = true) =>
    core.history.snapshotting.createOwn(
      { name, path, exclude: [], uncaptured: hasCapture ? [] : [path], hasCapture, leftOut: 0, role },
      (each) => each,
      { signal },
    );
  fs.mkdirSync(at(""));
  const photos = new Map(Object.entries(sizesMib).map(([name, mib]) => [name, photo(mib)]));
  for (const [name, bytes] of photos) write(name, bytes);
  await capture();
  const good = await snapshot("good");
  const restore = async (freeMib: number, more: Partial<RestoreRequest> = {}) => {
    disk.freeBytes = freeMib * MIB;
    const done = await restoreTo(good, more);
    disk.freeBytes = 1024 * MIB;
    return { ...done, dropped: done.drops.map((each) => `${each.path}@${each.revision}`).sort() };
  };
  const isKept = (name: string, revision: number) =>
    core.revisions
      .find(`top/${name}` as FilePath, revision)
      .then(async ({ content }) => content !== undefined && (await all(core.store.read(content))).length > 0)
      .catch(() => false);
  const assertBack = () => {
    assert.deepEqual(fs.readdirSync(at("")).sort(), [...photos.keys()].sort());
    for (const [name, bytes] of photos) assert(bytes.equals(fs.readFileSync(at(name))), name);
  };
  return { core, disk, at, write, capture, snapshot, restore, isKept, assertBack };
}

type Fixture = Awaited<ReturnType<typeof fixture>>;

test("I4: a restore that does not fit is refused; with make-room it drops the damage before the work", async (t) => {
  const { write, restore, isKept, assertBack } = await fixture(t, { ruined: 2, edited: 1 });
  write("ruined", noise(2));
  write("edited", photo(3));
  const refused = await restore(5, { makeRoom: false });
  assert.match(
    String(refused.error?.message),
    /needs .* Nothing was changed; restore with --make-room --save-to .* KiB or more/,
  );
  assert.deepEqual([refused.plan, (await restore(99, { dryRun: true })).dropped], [undefined, []]);
  const plan = await restore(5, { dryRun: true });
  const done = await restore(5, { planId: plan.id });
  assertBack();
  assert.deepEqual([plan.dropped.length, done.dropped], [1, plan.dropped]);
  assert.deepEqual([await isKept("ruined", 2), await isKept("edited", 2)], [false, true]);
});

test("an undo leaves a file whose earlier content was dropped", async (t) => {
  const { write, restore, assertBack } = await fixture(t, { a: 1 });
  write("a", noise());
  write("extra", noise(3));
  const { id, dropped } = await restore(0);
  assert(dropped.includes("top/extra@0"));
  const { progress } = await restore(99, { makeRoom: false, undo: { by: "restore", id, identity: "" } });
  assert.equal(progress.filesLeft, dropped.length);
  assertBack();
});

test("a file that is larger than the free space is dropped first", async (t) => {
  const { write, restore, assertBack } = await fixture(t, { image: 4 });
  write("image", noise(4));
  assert.deepEqual((await restore(2)).dropped, ["top/image@0"]);
  assertBack();
});

test("a file with a name outside the tree frees nothing", async (t) => {
  const { at, write, restore } = await fixture(t, { a: 1, b: 1, c: 1, d: 1 });
  for (const name of "abcd") {
    fs.linkSync(at(name), at(`../${name}`));
    write(name, noise());
  }
  assert.match(String((await restore(7, { makeRoom: false })).error?.message), /needs 8\.\d MiB/);
  assert.match(String((await restore(4)).error?.message), /needs 4\.\d MiB of free space even after/);
});

test("the names of one file are dropped together, also for an alarm without a complete capture", async (t) => {
  const { at, write, capture, snapshot, restore } = await fixture(t, { a: 1, b: 1, c: 1, d: 1 });
  const before = fs.readFileSync(at("a"));
  for (const name of "abcd") fs.linkSync(at(name), at(`second-${name}`));
  await capture();
  for (const name of "abcd") write(name, noise());
  await now();
  const good = await snapshot("alarm", { is: "good state", incident: "1", finding }, false);
  const point = { snapshot: good, asOfMs: good.timeMs };
  const plan = await restore(3.5, { ...point, dryRun: true });
  const { error, dropped } = await restore(3.5, { ...point, planId: plan.id });
  assert.deepEqual([error, dropped.length], [undefined, 8]);
  assert(before.equals(fs.readFileSync(at("second-a"))));
  assert.equal(fs.statSync(at("a")).nlink, 2);
});

test("what compresses, or differs only in its mode, fits without make-room", async (t) => {
  const { at, write, restore, assertBack } = await fixture(t, { a: 1, b: 1, c: 1 });
  write("log", Buffer.alloc(8 * MIB, "line\n"));
  for (const name of "abc") fs.chmodSync(at(name), 0o604);
  assert.equal((await restore(1.5, { makeRoom: false })).error, undefined);
  assertBack();
});

test("stored damage goes, also at a path that is gone, and its restore point says so", async (t) => {
  const { core, at, write, capture, snapshot, restore, isKept, assertBack } = await fixture(t, { a: 2 });
  write("a", noise());
  write("gone", noise());
  await capture();
  await snapshot("auto", { is: "restore point" });
  fs.rmSync(at("gone"));
  await capture();
  assert.deepEqual((await restore(0)).dropped, ["top/a@2", "top/gone@1"]);
  assertBack();
  assert.deepEqual([await isKept("a", 1), await isKept("a", 2), await isKept("gone", 1)], [true, false, false]);
  assert.deepEqual(
    (await allSnapshots(core.history)).map(({ leftOut }) => leftOut),
    [0, 1],
  );
  await assertSoundStore(core);
});

test("ruined contents go first, then those without a verdict, and sound ones last", async (t) => {
  const { at, write, restore } = await fixture(t, { "a.jpg": 2, "b.jpg": 2, "c.jpg": 2 });
  write("a.jpg.id-7.locked", noise(1));
  write("x", noise(2));
  write("new.jpg", photo(3));
  for (const name of "abc") fs.rmSync(at(`${name}.jpg`));
  const seen = new Set<string>();
  for (let freeMib = 9; freeMib > 1; freeMib--) {
    const { drops, progress } = await restore(freeMib, { dryRun: true });
    seen.add(`${progress.filesPossibleWork}: ${drops.map(({ path }) => path.slice(4))}`);
  }
  const order = ["undefined: ", "0: a.jpg.id-7.locked", "1: a.jpg.id-7.locked,x", "2: a.jpg.id-7.locked,x,new.jpg"];
  assert.deepEqual([...seen], order);
});

const archive = (mib: number) => Buffer.concat([Buffer.alloc(2048), noise(mib)]);

/** What the accident makes of `a.jpg`, and the work that has replaced `work.jpg`. Each work has the verdict "ruined". */
const ACCIDENTS: Record<string, readonly [(stem: string) => string, string, Buffer]> = {
  "an archive beside files with a suffix": [(stem) => `${stem}.jpg.locked`, "work.tar", archive(2)],
  "an encrypted file beside files with another suffix": [(stem) => `${stem}.jpg.locked`, "work.jpg.gpg", noise(2)],
  "a conversion beside files with random suffixes": [(stem) => `${stem}.jpg.x${stem}`, "work.jxl", noise(2)],
  "a conversion beside files with random names": [(stem) => `0x${stem}`, "work.jxl", noise(2)],
  "a conversion in place": [(stem) => `${stem}.jpg`, "work.jpg", archive(2)],
};

for (const [what, [nameOf, work, bytes]] of Object.entries(ACCIDENTS))
  test(`what differs from the accident goes last: ${what}`, async (t) => {
    const names = ["a.jpg", "b.jpg", "c.jpg", "work.jpg"];
    const { at, write, restore } = await fixture(t, Object.fromEntries(names.map((name) => [name, 1])));
    const written = new Map([..."abc"].map((stem): [string, Buffer] => [nameOf(stem), noise()])).set(work, bytes);
    for (const [name, content] of written) write(name, content);
    for (const name of names) if (!written.has(name)) fs.rmSync(at(name));
    const { drops } = await restore(4, { dryRun: true });
    assert.deepEqual([drops.length > 0, drops.filter(({ path }) => path === `top/${work}`)], [true, []]);
  });

test("I4: a plan never drops what was written after its dry run, even with the old size and time", async (t) => {
  const { at, write, restore } = await fixture(t, { a: 1 });
  const work = noise();
  write("a", noise());
  fs.utimesSync(at("a"), 1, 1);
  const { id, dropped } = await restore(2, { dryRun: true });
  await now();
  write("a", work);
  fs.utimesSync(at("a"), 1, 1);
  const { progress } = await restore(2, { planId: id });
  assert(work.equals(fs.readFileSync(at("a"))), "it has dropped what was not listed");
  assert.deepEqual([dropped, progress.filesLeft], [["top/a@0"], 1]);
});

test("I4: a plan never drops what its caller has not saved", async (t) => {
  const { write, restore, isKept, assertBack } = await fixture(t, { a: 1 });
  write("a", noise());
  const plan = await restore(2, { dryRun: true });
  const done = await restore(2, { planId: plan.id, unsaved: ["top/a" as FilePath] });
  assert(await isKept("a", 2), "it has dropped what was not saved");
  assert.deepEqual([plan.dropped, done.dropped], [["top/a@0"], []]);
  assertBack();
});

test("moved and copied files are kept without a second copy of their bytes", async (t) => {
  const { core, at, restore, isKept, assertBack } = await fixture(t, { a: 2, b: 2 });
  const packedBytes = () => core.history.manifests.known.manifest.packs.reduce((sum, each) => sum + each.sizeBytes, 0);
  const before = packedBytes();
  fs.mkdirSync(at("sub"));
  fs.renameSync(at("a"), at("sub/moved"));
  fs.copyFileSync(at("b"), at("sub/b"));
  assert.equal((await restore(1, { makeRoom: false })).error, undefined);
  assertBack();
  assert.deepEqual([await isKept("sub/moved", 1), await isKept("sub/b", 1)], [true, true]);
  assert(packedBytes() - before < MIB);
  await assertSoundStore(core);
});

test("damage that was renamed after its capture is dropped under all its names", async (t) => {
  const { at, write, capture, restore, assertBack } = await fixture(t, { a: 2, b: 2 });
  write("a", noise(2));
  await capture();
  fs.renameSync(at("a"), at("a.locked"));
  fs.rmSync(at("b"));
  await capture();
  assert.deepEqual((await restore(1.5)).dropped, ["top/a.locked@1", "top/a@2"]);
  assertBack();
});

test("a file that a capture stores after the dry run is restored, and kept", async (t) => {
  const { write, capture, restore, isKept, assertBack } = await fixture(t, { a: 1 });
  write("a", noise());
  const { id } = await restore(2, { dryRun: true });
  await capture();
  assert.deepEqual([(await restore(2, { planId: id })).dropped, await isKept("a", 2)], [[], true]);
  assertBack();
});

for (const isCaptured of [true, false])
  test(`a resumed job logs ${isCaptured ? "no drop of a captured file" : "a committed drop"}`, async (t) => {
    const { disk, write, capture, restore, isKept, assertBack } = await fixture(t, { a: 1 });
    write("a", noise());
    t.mock.method(TransactionExecutor.prototype, "carryOut", async () => new Map());
    const { carryOut } = StepExecutor.prototype;
    let stops = 0;
    t.mock.method(
      StepExecutor.prototype,
      "carryOut",
      async function (this: StepExecutor, ...given: Parameters<typeof carryOut>) {
        disk.freeBytes = 1024 * MIB;
        if (isCaptured && given[0].discards) await capture();
        const result = await carryOut.apply(this, given);
        if (given[0].discards && stops++ === 0) throw new Error("stopped between the commit and the log");
        return result;
      },
    );
    const { dropped, progress } = await restore(2, { allowWriters: true });
    assert.deepEqual(dropped, isCaptured ? [] : ["top/a@0"]);
    assert.deepEqual([stops, progress.filesLeft, await isKept("a", 2)], [1, 0, isCaptured]);
    assertBack();
  });

const stored = async ({ write, capture }: Fixture) => {
  write("a", noise(2));
  await capture();
};
const finding = { files: 1, deleted: 1, rewritten: 0, isGone: false, captureId: "", timeMs: 0 };
const pin = ({ core }: Fixture) => core.history.pin("top/a" as FilePath, 2, true);

/** Each makes revision 2 of `a`, whose space the restore would need. */
const NEVER: Record<string, (each: Fixture) => Promise<unknown>> = {
  "a change made through Safefile": ({ core }) => core.write("top/a", noise(2)),
  "a pin": (each) => stored(each).then(() => pin(each)),
  "a caller's snapshot": (each) => stored(each).then(() => each.snapshot("mine")),
  "an alarm's good state": (each) =>
    stored(each).then(() => each.snapshot("alarm", { is: "good state", incident: "1", finding })),
  "what another job reads": (each) => stored(each).then(() => each.core.history.hold("export", "", 0)),
};

for (const [what, make] of Object.entries(NEVER))
  test(`I4: make-room never drops ${what}`, async (t) => {
    const each = await fixture(t, { a: 1, b: 1 });
    await make(each);
    for (const name of "ab") fs.rmSync(each.at(name));
    const { error } = await each.restore(2);
    assert(await each.isKept("a", 2), `it has dropped ${what}`);
    assert.match(String(error?.message), /even after all that it may drop/);
  });

test("I4: make-room never drops what was pinned after its dry run", async (t) => {
  const each = await fixture(t, { a: 1 });
  await stored(each);
  const { id, dropped } = await each.restore(1, { dryRun: true });
  await pin(each);
  assert.deepEqual([dropped, (await each.restore(1, { planId: id })).dropped], [["top/a@2"], []]);
  assert(await each.isKept("a", 2));
});

test("I4: make-room never drops what was written before the point, and captured after it", async (t) => {
  const { write, capture, restore, isKept } = await fixture(t, { a: 1 });
  write("a", noise(2));
  await now();
  const asOfMs = Date.now();
  await now();
  await capture();
  await restore(1, { snapshot: undefined, asOfMs });
  assert(await isKept("a", 2), "it has dropped what is older than the point");
});
