/** A stored head is damaged while its live file is sound. No change may then destroy the last copy (I4). */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, statSync, truncateSync } from "node:fs";
import { basename } from "node:path";
import { test } from "node:test";
import { moveOf } from "../../../services/api/file-ops/move-file.js";
import { StoredHeads } from "../../../services/history/store/stored-heads.js";
import { lastSoundMs } from "../../../services/integrity/verify/bookmark.js";
import { Verifier } from "../../../services/integrity/verify/verifier.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { HeadRepairs } from "../../../services/replica/head-repairs.js";
import { ANYTHING } from "../../../services/trees/expansion.js";
import { flip, NO_INCIDENTS, revisionOf, SMALL, stored } from "../../integrity/verify/store.js";
import { type Core, ioError, toAppend, toRemove } from "../../support/core.js";
import { listOf } from "../packs/fixture.js";
import { fixtures } from "./fixture.js";

const fixture = fixtures();
const OPTIONS = { config: SMALL };
const A = "a" as FilePath;
const LINE = Buffer.from("a line that was appended");
const { signal } = new AbortController();
const LIMITS = { ...SMALL, verifyMs: 0, verifyBytesPerSecond: 0, incarnationDeadMs: 60_000 };

const verifierOf = (core: Core) => new Verifier(core, LIMITS, NO_INCIDENTS, { verified() {}, warn: assert.fail });
const toMove = (from: string) =>
  moveOf(from as FilePath, A, { precondition: ANYTHING, targetPrecondition: ANYTHING, overwrite: false });
const seal = (core: Core) => core.journals.seal(core.incarnation.nextOperation());

function damage(root: string, pattern: string, bytes: Buffer): void {
  const part = bytes.subarray(0, 24);
  const file = stored(root, pattern).find((each) => readFileSync(each).includes(part)) ?? assert.fail(pattern);
  flip(file, readFileSync(file).indexOf(part));
}

async function written(core: Core, sizeBytes: number, path = "a"): Promise<Buffer> {
  const bytes = randomBytes(sizeBytes);
  await core.write(path, bytes);
  return bytes;
}

/** Each makes the file `a`, and damages its stored copy. A record that is damaged cannot be repaired. */
const PLACES: Record<string, (core: Core, root: string) => Promise<void>> = {
  "an object": async (core, root) => damage(root, "objects/*/*", await written(core, 5_000)),
  "an object with block sums": async (core, root) => damage(root, "objects/*/*", await written(core, 300_000)),
  async "a pack whose block is cached"(core, root) {
    const bytes = await written(core, 100_000);
    await core.history.compact();
    await revisionOf(core, A, 1);
    damage(root, "history/packs/*", bytes);
  },
  async "a pack, while the cache has the journal's bytes"(core, root) {
    const bytes = await written(core, 1_000);
    await core.history.compact();
    damage(root, "history/packs/*", bytes);
  },
  async "the base of an append and a move"(core, root) {
    const bytes = await written(core, 100_000, "old");
    await core.history.compact();
    await core.changeAll([toAppend("old", LINE)]);
    damage(root, "history/packs/*", bytes);
    const { record } = await core.changeAll(toMove("old"));
    assert(
      record?.changes.every(({ external }) => !external),
      "a move reads and copies nothing",
    );
  },
  async "the base of a packed delta"(core, root) {
    const bytes = await written(core, 100_000);
    await core.changeAll([toAppend(A, LINE)]);
    await core.history.compact();
    damage(root, "history/packs/*", bytes);
  },
  "a record of the open segment": async (core, root) => damage(root, "journal/*/*", await written(core, 1_000)),
  async "a record of the open segment in a chain of deltas"(core, root) {
    await written(core, 5_000);
    await core.changeAll([toAppend(A, LINE)]);
    damage(root, "journal/*/*", LINE);
  },
  async "a cached record of a closed segment"(core, root) {
    const bytes = await written(core, 1_000);
    await seal(core);
    damage(root, "journal/*/*", bytes);
  },
  async "a record in a chain of deltas"(core, root) {
    await written(core, 5_000);
    await core.changeAll([toAppend(A, LINE)]);
    await seal(core);
    await core.changeAll([toAppend(A, LINE)]);
    damage(root, "journal/*/*", LINE);
  },
  async "the cached records of a pack that was cut off"(core, root) {
    await written(core, 100_000);
    await core.history.compact();
    await revisionOf(core, A, 1);
    truncateSync(stored(root, "history/packs/*").find((each) => statSync(each).size > 100_000)!, 100_150);
  },
};

for (const [place, prepare] of Object.entries(PLACES))
  test(`I4: a deleted file can be restored after damage to ${place}`, async (t) => {
    const { root, writer, start } = await fixture(t, OPTIONS);
    const repairs = new HeadRepairs(verifierOf(writer), writer.history);
    writer.backups.damaged.subscribe(({ path }) => repairs.add(path));
    await prepare(writer, root);
    const live = readFileSync(`${root}/a`);
    const { backupRevision, baseRevision } = (await writer.remove(A)).record!.changes[0]!;
    assert.equal(backupRevision, baseRevision + 1);
    await writer.announced();
    await repairs.run(signal);
    await writer.history.compact();
    const reader = await start();
    for (const revision of place.includes("record") ? [backupRevision] : [backupRevision, baseRevision])
      assert(live.equals(await revisionOf(reader, A, revision)), `revision ${revision}`);
  });

test("I4: a copy that stays unreadable is stored again, one EIO costs nothing, and other errors change nothing", async (t) => {
  let fault = { object: "", code: "", times: 0 };
  const { root, writer } = await fixture(t, {
    ...OPTIONS,
    tamper: {
      openRead: (real, name) =>
        basename(name.at) === fault.object && fault.times-- > 0
          ? Promise.reject(ioError(fault.code))
          : real.openRead(name),
    },
  });
  const isStoredAgain = async (code: string, times: number): Promise<boolean> => {
    fault = { object: `${(await writer.write(A, randomBytes(5_000))).operation}.0`, code, times };
    return (await writer.changeAll([toRemove(A)])).record?.changes[0]?.external !== undefined;
  };
  assert.deepEqual([await isStoredAgain("EIO", 1), await isStoredAgain("EIO", Infinity)], [false, true]);
  await assert.rejects(isStoredAgain("EMFILE", 1), { outcome: "NOT_COMMITTED" });
  assert.equal(statSync(`${root}/a`).size, 5_000);
});

test("I4: beyond its share of reads, an operation trusts only a recent verification that left no damage", async (t) => {
  const { root, writer } = await fixture(t, OPTIONS);
  const { archive, journals, store, volume, revisions } = writer;
  const verify = () =>
    listOf(verifierOf(writer).verify({ tree: "", dryRun: false, resume: false, bytesPerSecond: 0, signal }));
  await written(writer, 5_000, "sound");
  assert.equal(await lastSoundMs(volume), 0, "a young volume is not a verified one");
  await verify();
  damage(root, "objects/*/*", await written(writer, 5_000));
  const [sound, damaged] = [(await revisions.head("sound" as FilePath))!, (await revisions.head(A))!];
  const checksOf = (ageDays: number) =>
    new StoredHeads(archive, journals, store, async () => (await lastSoundMs(volume)) - ageDays * 86_400_000, 6_000);
  const isTrusted = async (checks: StoredHeads): Promise<boolean> => {
    const check = checks.begin(signal);
    assert(await check.isSound(sound));
    return await check.isSound(damaged);
  };
  const checks = checksOf(13);
  assert.deepEqual([await isTrusted(checks), await isTrusted(checksOf(15))], [true, false]);
  assert.equal(await checks.begin(signal).isSound(damaged), false, "within its share");
  assert.equal(await isTrusted(checks), false, "after damage was met");

  flip(`${root}/a`, 0);
  await verify();
  assert.equal(await lastSoundMs(volume), 0);
  flip(`${root}/a`, 0);
  const beforeMs = Date.now();
  await verify();
  assert((await lastSoundMs(volume)) >= beforeMs);
});
