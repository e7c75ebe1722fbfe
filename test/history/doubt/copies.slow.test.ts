import assert from "node:assert/strict";
import { cp, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { schema } from "../../../services/config/config.js";
import { Index } from "../../../services/index/redis/index.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { KeySpace } from "../../../services/replica/key-space.js";
import { openFormat } from "../../../services/storage/protocol/format.js";
import type { VolumeKind } from "../../../services/volume/kind.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { type Core, type Tamper, tampered, World } from "../../support/core.js";
import { tempVolume } from "../../support/volume.js";

const CONFIG = { ...schema.parse({}), heartbeatMs: 300, commandTimeoutMs: 5000 };

/** `.safefile` as another mount shows it. */
const mountedAs = (device: bigint, inode: bigint): Tamper => ({
  stat: async (real, name) => {
    const stats = await real.stat(name);
    return stats && name.at.endsWith("/.") ? { ...stats, device, inode } : stats;
  },
});

async function start(t: TestContext, config = CONFIG) {
  const world = await World.start(t);
  const openIndex = (id: string, onError: (error: Error) => void) => new Index(world.redis.url, id, CONFIG, onError);
  const open = async (root: string, tamper: Tamper = {}, kind: VolumeKind = "local") => {
    const volume = world.cleanup.closing(await PosixVolume.open(root, kind, assert.ifError));
    return await KeySpace.open(tampered(volume, tamper), config, [openIndex]);
  };
  /** Begins a replica's work as `Replica` does. */
  const serve = async (root: string, tamper: Tamper = {}) => {
    const space = await open(root, tamper);
    const core = await world.on(root).core();
    assert.equal(await space.claim(core.index, core.incarnation.id), undefined);
    return { core, space, id: space.volumeId };
  };
  const copy = async (): Promise<string> => {
    const root = await tempVolume(world.cleanup);
    await cp(world.root, root, { recursive: true });
    return root;
  };
  return { world, open, serve, copy };
}

/** Runs `work` while `core` has a heartbeat. */
async function whileAlive<T>({ incarnation, index }: Core, work: () => Promise<T>): Promise<T> {
  let isDone = false;
  await index.beat(incarnation.id, 0, 60_000);
  const beating = (async () => {
    for (let count = 1; !isDone; count++) {
      await incarnation.beat();
      await index.beat(incarnation.id, count, 60_000);
      await sleep(10);
    }
  })();
  return await work().finally(() => {
    isDone = true;
    return beating;
  });
}

async function write(core: Core): Promise<void> {
  await core.write("a", "text");
  await core.batons.kept.passAllOn();
  await core.announced();
}

test("I19: a copy takes keys of its own, and a volume that is moved or mounted again keeps them", async (t) => {
  const { world, open, serve, copy } = await start(t);
  const { core, id } = await serve(world.root);
  const one = await serve(await copy());
  const other = await serve(await copy());
  assert.equal(new Set([id, one.id, other.id]).size, 3);
  assert.equal((await openFormat(one.core.volume)).volumeId, one.id);
  const moved = join(await tempVolume(world.cleanup), "moved");
  await rename(world.root, moved);
  const { inode } = (await core.volume.stat(core.volume.control("."))) ?? assert.fail();
  assert.equal((await open(moved, mountedAs(99n, inode))).volumeId, id);
  await rename(moved, world.root);
});

test("I19: the heartbeat tells a snapshot from another host's mount, whatever the inodes say", async (t) => {
  // A start watches until it knows, but for three heartbeats at most. A busy disk may hold a beat up.
  const { world, open, serve, copy } = await start(t, { ...CONFIG, heartbeatMs: 5000 });
  const { core, id } = await serve(world.root, mountedAs(1n, 7n));
  const snapshot = await copy();
  await whileAlive(core, async () => {
    assert.notEqual((await open(snapshot, mountedAs(2n, 7n))).volumeId, id);
    assert.equal((await open(world.root, mountedAs(2n, 8n))).volumeId, id);
  });
});

test("I19: a heartbeat that the cache of a network volume hides at first does not make it a copy", async (t) => {
  const { world, open, serve } = await start(t);
  const { core, id } = await serve(world.root, mountedAs(1n, 7n));
  const { incarnation, index } = core;
  await index.beat(incarnation.id, 0, 60_000);
  // At each poll Redis has one more heartbeat of the replica. The volume shows that only after several polls.
  let looks = 0;
  const cached: Tamper = {
    stat: async (real, name) => {
      const stats = await real.stat(name);
      if (!stats || !name.at.endsWith(`/${incarnation.id}`)) return stats;
      await index.beat(incarnation.id, ++looks, 60_000);
      return { ...stats, ctimeNs: looks > 4 ? 2_000_000n : 1_000_000n };
    },
  };
  assert.equal((await open(world.root, cached, "network")).volumeId, id);
  assert(looks > 4);
});

test("I19: a volume that is set back in place leaves the keys of its future", async (t) => {
  const { world, open, serve, copy } = await start(t);
  const { core, space, id } = await serve(world.root);
  await write(core);
  const backup = await copy();
  const control = join(world.root, ".safefile");
  await write(core);
  for (const name of await readdir(control)) await rm(join(control, name), { recursive: true });
  await cp(join(backup, ".safefile"), control, { recursive: true });
  assert.notEqual((await open(world.root)).volumeId, id);
  assert.match((await space.claim(core.index, core.incarnation.id)) ?? "", /new id/);
});

test("I19: of two snapshots that start at once, one gives way", async (t) => {
  const { world, open, copy } = await start(t);
  const same = mountedAs(1n, 7n);
  const first = await open(world.root, same);
  const root = await copy();
  const second = await open(root, same);
  const one = await world.core();
  const other = await world.on(root).core();
  assert.equal(await first.claim(one.index, one.incarnation.id), undefined);
  assert.match((await second.claim(other.index, other.incarnation.id)) ?? "", /another copy/);
  assert.notEqual((await open(root, same)).volumeId, first.volumeId);
  assert.equal((await open(world.root, same)).volumeId, first.volumeId);
});

test("a fencing token rises after the volume is put back from a copy, and after the clock is set back", async (t) => {
  const { world, serve, copy } = await start(t);
  const tokenOf = ({ fence }: Core) => fence.raiseTogether(["leader" as FilePath]);
  const { core } = await serve(world.root);
  await tokenOf(core);
  const backup = await copy();
  await tokenOf(core);
  const lost = await tokenOf(core);
  const restored = (await serve(backup)).core;
  const next = await tokenOf(restored);
  assert(next > lost, `${next} follows ${lost}`);
  const yesterdayMs = Date.now() - 24 * 3_600_000;
  t.mock.method(Date, "now", () => yesterdayMs);
  assert.equal(await tokenOf(restored), next + 1);
  t.mock.restoreAll();
});
