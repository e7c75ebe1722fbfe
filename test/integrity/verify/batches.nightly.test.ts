import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BlockKind } from "../../../services/history/packs/block.js";
import { Layouts } from "../../../services/history/store/layouts.js";
import { Verification } from "../../../services/integrity/verify/verification.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { PROBE_BYTES_MAX } from "../../../services/volume/scan/scanner.js";
import type { Volume } from "../../../services/volume/volume.js";
import { capture, plant } from "../../capture/engine/fixture.js";
import { isCold, retire } from "../../history/cold/fixture.js";
import { listOf, noise } from "../../history/packs/fixture.js";
import { ioError, toLink, toWrite, World } from "../../support/core.js";
import { findingsOf, flip, SMALL, stored } from "./store.js";

test("a verification looks up a head by itself only to confirm a difference", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  plant(world.root, Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`tree/${at}`, `${at}`])));
  await capture(core, "tree");
  await core.write("tree/written", "by the service");
  await core.history.compact();
  plant(world.root, { "tree/written": "from outside" });
  const { mock } = t.mock.method(core.revisions, "head");
  for (const tree of ["", "tree"] as FilePath[]) {
    mock.resetCalls();
    const found = (await findingsOf(core, { tree })).map(({ problem, path }) => `${problem} ${path}`);
    assert.deepEqual(found, ["LIVE_DIFFERS tree/written"]);
    assert(mock.callCount() <= 2, `${mock.callCount()} single lookups`);
  }
});

test("bases and heads that a run has read need no lookup, and a damaged base still spoils its deltas", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const contents = ["a", "b"].map((seed) => noise(seed, 100_000));
  for (const round of [0, 1, 2]) {
    for (const [at, content] of contents.entries()) await core.write(`file-${at}`, content.fill(round, 0, 10));
    await core.history.barrier.seal();
    await core.history.pack();
  }
  const { mock } = t.mock.method(Layouts.prototype, "findStored");
  assert.deepEqual(await findingsOf(core, { dryRun: true }), []);
  const lookups = mock.callCount();
  const [first = ""] = stored(world.root, `history/packs/${core.history.manifests.known.manifest.packs[0]?.name}`);
  const sound = flip(first, 1000);
  const found = (await findingsOf(core, { dryRun: true })).filter(({ path }) => path === "file-0");
  assert.deepEqual(
    found.map(({ revision }) => revision),
    [1, 2, 3],
  );
  assert.equal(lookups, 0);
  writeFileSync(first, sound);
  await retire(core);
  mock.resetCalls();
  assert.deepEqual(await findingsOf(core, { dryRun: true }), []);
  assert.equal(mock.callCount(), 0);
});

test("damage in a run of blocks is found at its block, and parity gives its records", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  plant(world.root, Object.fromEntries(Array.from({ length: 400 }, (_, at) => [`tree/${at}`, `${at}`])));
  await capture(core, "tree");
  const [pack] = core.history.manifests.known.manifest.packs;
  const blocks = (await core.history.packs.file(pack!)).blocksOf(BlockKind.revisions);
  assert(blocks.length > 2);
  flip(stored(world.root, `history/packs/${pack!.name}`)[0]!, blocks[1]!.offset + 20);
  const run = new Verification(core, { ...SMALL, tree: "", dryRun: true, bytesPerSecond: 0, signal: t.signal });
  assert.deepEqual(
    (await listOf(run.findings())).map(({ offset }) => offset),
    [blocks[1]!.offset],
  );
  assert.equal(run.counts.revisions, 401);
});

/** Changes the last byte of a file as a disk would: its time stays. */
function rot(file: string): void {
  execFileSync("touch", ["-r", file, `${file}.time`]);
  flip(file, -1);
  execFileSync("touch", ["-r", `${file}.time`, file]);
}

for (const [how, options] of [
  ["in threads", { isUnwrapped: true }],
  ["by calls", {}],
] as const)
  test(`live files are read ${how}, and each difference is found, also when its path has no baton`, async (t) => {
    const world = await World.start(t);
    const at = (path: string) => `${world.root}/${path}`;
    const core = await world.core(options);
    for (const path of ["back", "changed", "gone", "replaced", "reverted", "rotten", "sound"])
      await core.write(path, "old");
    await core.write("large", Buffer.alloc(PROBE_BYTES_MAX + 1, "large"));
    await core.write("empty", "");
    for (const path of ["link", "sound link"]) await core.changeAll([toLink(path, "old")]);
    await core.remove("back");
    plant(world.root, { captured: "old" });
    await capture(core, "captured");
    await retire(core);
    assert(await isCold(core, "rotten"));
    assert.deepEqual(await findingsOf(core), []);

    await core.write("reverted", "new");
    for (const path of ["gone", "link", "replaced"]) rmSync(at(path));
    for (const path of ["back", "reverted"]) writeFileSync(at(path), "old");
    for (const path of ["captured", "changed"]) writeFileSync(at(path), "longer");
    symlinkSync("new", at("link"));
    mkdirSync(at("replaced"));
    for (const path of ["large", "rotten"]) rot(at(path));
    assert.deepEqual(
      (await findingsOf(core)).map(({ problem, path, revision }) => `${path}@${revision} ${problem}`),
      [
        "back@2 LIVE_DIFFERS",
        "changed@1 LIVE_DIFFERS",
        "gone@1 LIVE_DIFFERS",
        "large@1 CORRUPT",
        "link@1 LIVE_DIFFERS",
        "replaced@1 LIVE_DIFFERS",
        "reverted@2 LIVE_DIFFERS",
        "rotten@1 CORRUPT",
      ],
    );
  });

test("a path without a baton is named if the record of its head is lost, although its file is sound", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  await core.write("a", "bytes");
  await retire(core);
  for (const pack of stored(world.root, "history/packs/*[0-9]")) rmSync(pack);
  core.history.packs[Symbol.dispose]();
  const found = (await findingsOf(core, { dryRun: true })).filter(({ path }) => path === "a");
  assert.match(found.map(({ message }) => message).join(), /^The record of the newest revision is damaged or missing/);
});

test("a packed revision that is still being published is published before its file is compared", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  await core.write("a", "new");
  await retire(core);
  plant(world.root, { a: "the file from before" });
  const claims = core.batons.cold.claims!;
  t.mock.method(claims, "isPublishing", () => true);
  t.mock.method(claims, "publishAt", async () => plant(world.root, { a: "new" }));
  assert.deepEqual(await findingsOf(core), []);
});

test("a stored content is read once, however many revisions share it", async (t) => {
  const sizeBytes = 1_000_000;
  const [first, copies] = ["a" as FilePath, ["b", "c", "d"]];
  // The content gets a content pack, or lies in a pack.
  for (const packedBytesMax of [1000, 2 * sizeBytes]) {
    const world = await World.start(t);
    const core = await world.core({ packedBytesMax, config: SMALL });
    const assertReadOnce = async (when: string): Promise<void> => {
      const run = new Verification(core, { ...SMALL, tree: "", dryRun: true, bytesPerSecond: 0, signal: t.signal });
      assert.deepEqual(await listOf(run.findings()), []);
      const files = stored(world.root, "{objects,history}/**").map((file) => statSync(file));
      const inodes = new Set(files.filter(({ size }) => size >= sizeBytes).map(({ ino }) => ino));
      assert(inodes.size <= copies.length, `${when}: the revisions share bytes`);
      assert.equal(Math.round(run.counts.bytes / sizeBytes), inodes.size + 1 + copies.length, when);
    };
    const { operation } = await core.write(first, noise(first, sizeBytes));
    const find = async () => (await core.revisions.find(first, 1)).content!;
    const source = { from: "revision", path: first, revision: 1, sizeBytes, operation, find } as const;
    for (const path of copies) await core.changeAll([{ ...toWrite(path, ""), kind: "COPY", source }]);
    await assertReadOnce("in the journal");
    await core.history.compact();
    await assertReadOnce("packed");
  }
});

test("a live file with too many extended attributes is reported as such", async (t) => {
  const core = await (await World.start(t)).core({ isUnwrapped: true });
  await core.write("large", noise("large", PROBE_BYTES_MAX + 1));
  // ext4 holds far fewer attributes, so the volume's answer is made up.
  t.mock.method(core.volume as Required<Volume>, "isBare", async () => false);
  t.mock.method(core.volume, "extended", () => Promise.reject(ioError("ERANGE")));
  const [finding] = await findingsOf(core);
  assert.match(finding?.message ?? "", /more than 64 KiB of extended attributes, so it was not compared/);
});
