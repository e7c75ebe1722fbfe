/**
 * A volume whose quota is used up, without root. test/faults/full-of-history.root.nightly.test.ts has real file
 * systems.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { FilePath } from "../../services/model/paths/path.js";
import { type Core, refusal, World } from "../support/core.js";
import { policy, prune, upTo } from "./kept.js";
import { Quota } from "./quota.js";

const KIB = 1024;
const MIB = 1024 * KIB;
/** A volume of this size has steps of 1 MiB. */
const VOLUME_BYTES = 12 * MIB;

/** Bytes that do not compress. */
const bytesOf = (file: string, revision: number, sizeBytes: number): Buffer =>
  createHash("shake128", { outputLength: sizeBytes }).update(`${file} ${revision}`).digest();

async function start(t: TestContext) {
  const world = await World.start(t);
  const quota = new Quota(world.root, VOLUME_BYTES);
  const replica = async (): Promise<Core> => {
    const core = await world.core({ tamper: quota.tamper, config: { compactBytesPerSecond: 0 } });
    await core.reserve.fill();
    return core;
  };
  return { world, quota, replica, core: await replica() };
}

async function write(core: Core, file: string, count: number, sizeBytes: number): Promise<void> {
  for (const revision of upTo(count)) await core.write(file, bytesOf(file, revision, sizeBytes));
}

/** The listed revisions that have a content, each of which must read back. */
async function kept(core: Core, file: string, sizeBytes: number): Promise<number[]> {
  const found: number[] = [];
  for (const { revision, content } of (await core.revisions.page(file as FilePath, 0, 100)).revisions) {
    if (!content) continue;
    const bytes = await buffer(core.store.read(content));
    assert(bytes.equals(bytesOf(file, revision, sizeBytes)), `${file} ${revision}`);
    found.unshift(revision);
  }
  return found;
}

/** Prunes while `other` notes barriers, as a replica does at each heartbeat. */
async function pruneBeside(core: Core, other: Core) {
  let isOver = false;
  const pruning = prune(core).finally(() => {
    isOver = true;
  });
  const noting = async (): Promise<void> => {
    for (; !isOver; await sleep(20)) await other.history.barrier.note();
  };
  return (await Promise.all([pruning, noting()]))[0];
}

const keepLast = (core: Core, last: number) => core.history.setPolicies(() => [policy({ last })]);

test("I20: without a free byte or inode, a new replica deletes, unpins and prunes, and the reserve comes back", async (t) => {
  const { world, quota, replica, core } = await start(t);
  const reserve = async () => (await readdir(path.join(world.root, ".safefile/reserve"))).sort();
  const whole = await reserve();
  // Each of these revisions is larger than the reserve.
  await write(core, "large", 4, 3 * MIB);
  await write(core, "small", 30, 50 * KIB);
  await write(core, "gone", 1, 10);
  await writeFile(path.join(world.root, "outside"), bytesOf("outside", 1, 3 * MIB));
  await core.history.pin("large" as FilePath, 1, true);
  quota.fill("bytes", "inodes");
  const before = quota.used.bytes;
  assert.equal((await refusal(core.write("new", "new"))).reason, "VOLUME_FULL");

  const late = await replica();
  for (const file of ["outside", "gone"]) await late.remove(file);
  assert.equal(existsSync(path.join(world.root, "outside")), false);
  assert.equal(await late.history.pin("large" as FilePath, 1, false), true);
  await keepLast(late, 2);
  assert.equal((await pruneBeside(late, core)).revisionsRemoved, 2 + 28);
  assert(before - quota.used.bytes > 6 * MIB);
  const check = async (): Promise<void> => {
    assert.deepEqual(await kept(late, "large", 3 * MIB), [3, 4]);
    assert.deepEqual(await kept(late, "small", 50 * KIB), [29, 30]);
    assert.deepEqual(await kept(late, "outside", 3 * MIB), [1]);
  };
  await check();

  quota.lift();
  await late.write("new", "new");
  assert.deepEqual(await reserve(), whole);
  await pruneBeside(late, core);
  const { packs } = (await late.history.manifests.current()).manifest;
  assert.deepEqual(
    packs.filter(({ looseBytes }) => looseBytes),
    [],
  );
  await check();
  assert.deepEqual([core.left, late.left], [[], []]);
});

test("I20: packs are pruned although another program takes every byte and inode that is freed", async (t) => {
  const { quota, core } = await start(t);
  await write(core, "a", 8, 200 * KIB);
  await write(core, "gone", 1, 10);
  await core.history.compact({ mergeAll: true });
  quota.fill("bytes", "inodes");
  quota.isContested = true;
  await core.remove("gone");
  await keepLast(core, 2);
  assert.equal((await prune(core)).revisionsRemoved, 6);
  assert.deepEqual(await kept(core, "a", 200 * KIB), [7, 8]);
  quota.isContested = false;
  quota.lift();
});

test("I20: expired revisions in journals go without being packed, but for a pinned one", async (t) => {
  const { quota, core } = await start(t);
  // Three times the reserve, which never gets back what it has given.
  await write(core, "a", 50, 60 * KIB);
  await core.history.pin("a" as FilePath, 7, true);
  quota.fill("bytes", "inodes");
  quota.isContested = true;
  await keepLast(core, 2);
  assert.equal((await prune(core)).revisionsRemoved, 47);
  assert.deepEqual(await kept(core, "a", 60 * KIB), [7, 49, 50]);
  quota.isContested = false;
  quota.lift();
});
