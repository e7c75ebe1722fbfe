import assert from "node:assert/strict";
import { lstatSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { isReason, RevisionKind, SafefileClient } from "@safefile/client";
import { toStat } from "../../services/volume/stat.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

test("an inode number is reported as the unsigned number of the file system", () => {
  for (const [reported, inode] of [
    [-1n, 2n ** 64n - 1n],
    [-(2n ** 63n), 2n ** 63n],
    [2n ** 63n - 1n, 2n ** 63n - 1n],
  ]) {
    const stats = Object.assign(lstatSync("/", { bigint: true }), { ino: reported });
    assert.equal(toStat(stats).inode, inode);
  }
});

for (const volumeKind of ["local", "network"])
  test(`I4: files whose inode numbers need all 64 bits can be changed on a ${volumeKind} volume`, async (t) => {
    const cleanup = Cleanup.of(t);
    const volume = await tempVolume(cleanup);
    const replica = await startReplica({
      cleanup,
      volume,
      redis: [(await startRedis({ cleanup })).url],
      config: { volumeKind, baseSettleMs: 0 },
      env: { NODE_OPTIONS: `--import ${new URL("./large-inodes.js", import.meta.url).href}` },
    });
    const client = cleanup.closing(new SafefileClient({ address: replica.address }));
    await client.write("d/f", Buffer.from("first"), { ifRevision: 0 });
    await client.write("d/f", Buffer.from("second"));
    await writeFile(path.join(volume, "d/f"), "outside");
    const { file } = await client.read("d/f");
    await client.write("d/f", Buffer.from("third"), { etag: file.etag });
    await assert.rejects(client.write("d/f", Buffer.from("late"), { etag: file.etag }), (error) =>
      isReason(error, "PRECONDITION_FAILED"),
    );
    const kinds: string[] = [];
    for await (const { kind } of client.revisions("d/f")) kinds.unshift(RevisionKind[kind]);
    assert.deepEqual(kinds, ["WRITE", "WRITE", "EXTERNAL", "WRITE"]);
  });
