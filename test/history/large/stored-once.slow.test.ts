/** A large content is written to the history once, and nothing but its own removal touches it again. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { PackKeyError } from "../../../services/history/store/locked-packs.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { findingsOf, revisionOf, stored } from "../../integrity/verify/store.js";
import { toAppend, World } from "../../support/core.js";
import { Edits } from "../deltas/edits.js";
import { beside, filesWith, purge } from "../forget/fixture.js";
import { assertTidy, pack, policy, prune } from "../kept.js";
import { noise } from "../packs/fixture.js";
import { Quota } from "../quota.js";
import { bytesIn, contentPacksOf, identitiesOf, KIB, LOW, mergeAll, SIZE_BYTES } from "./fixture.js";

const SCRIPT = fileURLToPath(new URL("../../../../scripts/read-pack.ts", import.meta.url));
const [OLD_KEY, NEW_KEY] = ["ab".repeat(32), "cd".repeat(32)] as const;

const packsOf = (root: string): string[] => stored(root, "history/packs/*[0-9]");

for (const key of [undefined, OLD_KEY])
  test(`${key ? "encrypted" : "plain"}: the file that a write makes outlasts packing, merges and its neighbour's purge`, async (t) => {
    const world = await World.start(t);
    const core = await world.core({ ...LOW, ...(key && { packKeys: parseKeys(key) }) });
    const written: string[] = [];
    for (const name of ["a", "b", "c"]) {
      await core.write(name, Buffer.concat([noise(name, SIZE_BYTES), Buffer.from(`secret of ${name}`)]));
      const objects = stored(world.root, "objects/*/*");
      assert.equal(readFileSync(objects[0]!).includes("secret of"), !key);
      written.push(...identitiesOf(objects));
      await pack(core);
    }
    await mergeAll(core);
    assert.deepEqual(identitiesOf(contentPacksOf(world.root)), written.toSorted());
    assert(bytesIn(packsOf(world.root)) < 8 * KIB);
    await core.remove("b");
    const { unreached } = await purge(core, "b");
    assert.deepEqual(identitiesOf(contentPacksOf(world.root)), [written[0], written[2]].sort());
    assert.deepEqual(unreached, []);
    assert.deepEqual(await filesWith(core, world.root, "secret of b"), []);
    assert.equal((await filesWith(core, world.root, "secret of c")).length, 1);
    assert((await revisionOf(core, "c", 1)).subarray(0, SIZE_BYTES).equals(noise("c", SIZE_BYTES)));
    assert.deepEqual(await findingsOf(core), []);
    await assertTidy(core);
  });

test("text, zeros, deltas and their large literals read back, by range and by the script", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ ...LOW, packKeys: parseKeys(OLD_KEY) });
  const first = Buffer.concat([noise(1, 600 * KIB), Buffer.alloc(5000 * KIB), Buffer.alloc(SIZE_BYTES, "a line\n")]);
  const tail = noise(2, SIZE_BYTES);
  const second = Buffer.concat([first, tail]);
  const versions = [first, second, second.with(700, second[700]! ^ 1) as Buffer];
  const assertAll = async (): Promise<void> => {
    for (const [at, bytes] of versions.entries()) {
      const { content } = await core.revisions.find("file" as FilePath, at + 1);
      const range = await Array.fromAsync(core.store.read(content!, 500 * KIB, 5500 * KIB));
      assert(Buffer.concat(range).equals(bytes.subarray(500 * KIB, 6000 * KIB)));
      assert((await revisionOf(core, "file", at + 1)).equals(bytes));
    }
  };
  await core.write("file", first);
  await core.changeAll([toAppend("file", tail)]);
  await core.write("file", versions[2]!);
  await assertAll();
  await pack(core);
  const before = identitiesOf(contentPacksOf(world.root));
  assert.equal(before.length, 2);
  assert(bytesIn(contentPacksOf(world.root)) < 600 * KIB + SIZE_BYTES + 16 * KIB);
  await core.write("other", "text");
  await mergeAll(core);
  assert.deepEqual(identitiesOf(contentPacksOf(world.root)), before);
  assert(bytesIn(packsOf(world.root)) < 16 * KIB);
  await assertAll();
  writeFileSync(`${world.root}/key`, OLD_KEY);
  for (const [at, bytes] of versions.entries()) {
    const words = [SCRIPT, "--key-file", `${world.root}/key`, world.root, "file", String(at + 1)];
    const { status, stdout } = spawnSync(process.execPath, words, { maxBuffer: 2 * bytes.length });
    assert.deepEqual([status, stdout.equals(bytes)], [0, true]);
  }
  await assertTidy(core);
});

test("equal contents share a file, and a revision that is all of an expired one takes its file over", async (t) => {
  const world = await World.start(t);
  const core = await world.core(LOW);
  const bytes = noise(1, SIZE_BYTES);
  for (const name of ["one", "twin"]) await core.write(name, bytes).then(() => pack(core));
  await mergeAll(core);
  const before = identitiesOf(contentPacksOf(world.root));
  assert.equal(before.length, 1);
  await core.remove("twin");
  await purge(core, "twin");
  for (let round = 0; round < 3; round++) await core.write("one", bytes).then(() => pack(core));
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  assert.equal((await prune(core)).revisionsRemoved, 2);
  assert.deepEqual(identitiesOf(contentPacksOf(world.root)), before);
  assert((await revisionOf(core, "one", 3)).equals(bytes));
  await assertTidy(core);
});

test("a copy of a packed content links its content pack", async (t) => {
  const world = await World.start(t);
  const core = await world.core(LOW);
  const edits = new Edits(core);
  await edits.write("file", noise(1, SIZE_BYTES));
  await pack(core);
  await edits.copy("file", "copy");
  assert.deepEqual(identitiesOf(stored(world.root, "objects/*/*")), identitiesOf(contentPacksOf(world.root)));
  await pack(core);
  assert((await revisionOf(core, "copy", 1)).equals(noise(1, SIZE_BYTES)));
  await assertTidy(core);
});

for (const isPacked of [false, true])
  test(`a copy of a moved file links its ${isPacked ? "content pack" : "object"}, and outlasts that file's purge`, async (t) => {
    const world = await World.start(t);
    const core = await world.core(LOW);
    const edits = new Edits(core);
    const files = () => [
      ...new Set(identitiesOf([...stored(world.root, "objects/*/*"), ...contentPacksOf(world.root)])),
    ];
    await edits.write("file", noise(1, SIZE_BYTES));
    if (isPacked) await pack(core);
    const before = files();
    await edits.move("file", "moved");
    await edits.chmod("moved", 0o600);
    await edits.copy("moved", "copy");
    assert.deepEqual(files(), before);
    await edits.patch("moved", [{ offset: 0, lengthBytes: 3, data: Buffer.from("new") }]);
    await edits.copy("moved", "other");
    await edits.check();
    await core.remove("moved");
    for (const path of ["file", "moved"]) await purge(core, path);
    assert((await revisionOf(core, "copy", 1)).equals(noise(1, SIZE_BYTES)));
    assert.deepEqual(await findingsOf(core), []);
    await assertTidy(core);
  });

test("the background copies a large delta base at most once a day, and a prune at once", async (t) => {
  const world = await World.start(t);
  const core = await world.core(LOW);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  const bytes = noise(1, SIZE_BYTES);
  await core.write("file", bytes).then(() => pack(core));
  const before = identitiesOf(contentPacksOf(world.root));
  for (let round = 1; round <= 8; round++) {
    await core.write("file", bytes.fill(round, 0, 100)).then(() => pack(core));
    await core.history.maintain("packing and retention", undefined, async (run) => {
      const plan = await run.plan("");
      await run.survey(plan);
      await run.shrink(plan, false);
    });
  }
  assert.deepEqual(identitiesOf(contentPacksOf(world.root)), before);
  await prune(core);
  assert.notDeepEqual(identitiesOf(contentPacksOf(world.root)), before);
  assert((await revisionOf(core, "file", 9)).equals(bytes));
  await assertTidy(core);
});

test("a purge names the revisions that keep bytes of a content pack, and removes the others", async (t) => {
  const world = await World.start(t);
  const core = await world.core(LOW);
  const bytes = noise(1, SIZE_BYTES);
  for (const version of [Buffer.concat([Buffer.from("password=horse"), bytes]), bytes])
    await core.write("dump", version).then(() => pack(core));
  for (const attempt of ["first", "repeated"]) {
    const { remaining } = await purge(core, "dump", { revision: 1 });
    const left = remaining.map(({ path, revision, reason }) => `${path} ${revision} ${reason}`);
    assert.deepEqual(left, ["dump 2 SHARED_BYTES"], attempt);
  }
  assert.deepEqual(await filesWith(core, world.root, "password=horse"), []);
});

test("another program's large file is sealed as it is saved", async (t) => {
  const world = await World.start(t);
  const core = await world.core(LOW);
  writeFileSync(`${world.root}/file`, noise(1, SIZE_BYTES));
  await core.write("file", "small");
  const written = identitiesOf(stored(world.root, "objects/*/*"));
  await pack(core);
  assert.deepEqual(identitiesOf(contentPacksOf(world.root)), written);
  assert((await revisionOf(core, "file", 1)).equals(noise(1, SIZE_BYTES)));
});

test("a prune that removes nothing leaves a pack of small contents alone", async (t) => {
  const world = await World.start(t);
  const core = await world.core(LOW);
  for (let at = 0; at < 5; at++) await core.write(`photo ${at}`, noise(at, 90 * KIB));
  await prune(core);
  const [first] = packsOf(world.root);
  for (let at = 0; at < 3; at++) await core.write(`note ${at}`, "1").then(() => prune(core));
  assert.deepEqual([packsOf(world.root).includes(first!), packsOf(world.root).length], [true, 2]);
});

test("an old pack gives up its large contents when it is rewritten, apart from those that share chunks", async (t) => {
  const world = await World.start(t);
  const old = await world.core({ ...LOW, packedBytesMax: Number.POSITIVE_INFINITY });
  const files = new Map([["alone", noise("alone", SIZE_BYTES)]]);
  for (const day of [1, 2, 3]) files.set(`dump ${day}`, noise("dump", SIZE_BYTES).fill(day, 0, 10));
  for (const [name, bytes] of files) await old.write(name, bytes);
  await pack(old);
  const sizeBytes = bytesIn(packsOf(world.root));
  const core = await world.core(LOW);
  await core.write("note", "1").then(() => pack(core));
  assert.deepEqual(contentPacksOf(world.root), []);
  await mergeAll(core);
  assert.equal(contentPacksOf(world.root).length, 1);
  assert(bytesIn([...packsOf(world.root), ...contentPacksOf(world.root)]) < sizeBytes + 16 * KIB);
  for (const [name, bytes] of files) assert((await revisionOf(core, name, 1)).equals(bytes));
});

test("a replica does not start without the key of a content pack whose pack has a newer one", async (t) => {
  const world = await World.start(t);
  const first = await world.core({ ...LOW, packKeys: parseKeys(OLD_KEY) });
  await first.write("file", noise(1, SIZE_BYTES)).then(() => pack(first));
  const second = await world.core({ ...LOW, packKeys: parseKeys(`${NEW_KEY}\n${OLD_KEY}`) });
  await second.write("note", "1").then(() => mergeAll(second));
  await assert.rejects(world.core({ ...LOW, packKeys: parseKeys(NEW_KEY) }), PackKeyError);
  await second.remove("file");
  await beside([first], purge(second, "file"));
  await world.core({ ...LOW, packKeys: parseKeys(NEW_KEY) });
});

test("I20: on a full volume, a prune packs and frees large contents that no reserve could hold", async (t) => {
  const world = await World.start(t);
  const quota = new Quota(world.root, 16 * 1024 * KIB);
  const core = await world.core({ ...LOW, tamper: quota.tamper });
  for (let revision = 1; revision <= 6; revision++) {
    await core.write("file", noise(revision, 2 * SIZE_BYTES));
    if (revision === 3) await pack(core);
  }
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  await core.reserve.fill();
  quota.fill("bytes");
  const { revisionsRemoved, bytesFreed } = await prune(core);
  assert.deepEqual([revisionsRemoved, bytesFreed > 7 * SIZE_BYTES], [4, true]);
  assert.equal(contentPacksOf(world.root).length, 2);
  assert((await revisionOf(core, "file", 5)).equals(noise(5, 2 * SIZE_BYTES)));
});
