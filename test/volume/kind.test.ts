import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { judge } from "../../services/volume/kind.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

/** File systems of linux/magic.h, and whether only one host can mount them. */
const KINDS = {
  EXT4_SUPER_MAGIC: ["local", 0xef53],
  XFS_SUPER_MAGIC: ["local", 0x58465342],
  BTRFS_SUPER_MAGIC: ["local", 0x9123683e],
  F2FS_SUPER_MAGIC: ["local", 0xf2f52010],
  NILFS_SUPER_MAGIC: ["local", 0x3434],
  REISERFS_SUPER_MAGIC: ["local", 0x52654973],
  ECRYPTFS_SUPER_MAGIC: ["local", 0xf15f],
  OVERLAYFS_SUPER_MAGIC: ["local", 0x794c7630],
  TMPFS_MAGIC: ["local", 0x01021994],
  RAMFS_MAGIC: ["local", 0x858458f6],
  NFS_SUPER_MAGIC: ["network", 0x6969],
  CEPH_SUPER_MAGIC: ["network", 0x00c36400],
  FUSE_SUPER_MAGIC: ["network", 0x65735546],
  CIFS_SUPER_MAGIC: ["network", 0xff534d42],
  SMB2_SUPER_MAGIC: ["network", 0xfe534d42],
  OCFS2_SUPER_MAGIC: ["network", 0x7461636f],
  AFS_FS_MAGIC: ["network", 0x6b414653],
  CODA_SUPER_MAGIC: ["network", 0x73757245],
  V9FS_MAGIC: ["network", 0x01021997],
} as const;

test("a file system that only one host can mount makes a local volume, and any other one a network volume", () => {
  for (const [name, [kind, type]] of Object.entries(KINDS)) assert.equal(judge("auto", type).kind, kind, name);
  const unknown = judge("auto", 0x47504653);
  assert.equal(unknown.kind, "network");
  assert.match(unknown.why, /0x47504653.*volumeKind/);
});

const HEADER = "/usr/include/linux/magic.h";
test("the type numbers agree with the kernel's header", { skip: existsSync(HEADER) ? false : `no ${HEADER}` }, () => {
  const defined = new Map<string, number>();
  for (const [, name, number] of readFileSync(HEADER, "utf8").matchAll(/^#define\s+(\w+)\s+(0x\w+)/gm))
    defined.set(name as string, Number(number));
  for (const [name, [, type]] of Object.entries(KINDS))
    if (defined.has(name)) assert.equal(type, defined.get(name), name);
  assert(defined.has("EXT4_SUPER_MAGIC"));
});

test("the setting volumeKind wins over the type of the file system", () => {
  assert.equal(judge("local", 0x6969).kind, "local");
  assert.equal(judge("network", 0xef53).kind, "network");
  assert.match(judge("network", 0xef53).why, /volumeKind/);
});

test("a replica logs the kind of its volume, and the reason", async (t) => {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = cleanup.closing(await PosixVolume.open(root, "auto", () => undefined));
  const replica = await startReplica({ cleanup, volume: root, redis: [(await startRedis({ cleanup })).url] });
  const line = replica
    .logs()
    .split("\n")
    .find((each) => each.includes("the volume counts as"));
  const { kind, why } = JSON.parse(line ?? "{}");
  assert.deepEqual([kind, why], [volume.kind, volume.kindReason]);
});
