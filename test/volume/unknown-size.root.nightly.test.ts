import assert from "node:assert/strict";
import { statfs, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { command } from "../network/hosts.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, safefile } from "../support/cli.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

test("a file system that reports no size is not taken for a full one", {
  skip: !IS_ROOT && "needs root",
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  await command("mount", "-t", "tmpfs", "-o", "size=0", "unlimited", volume);
  cleanup.defer(() => command("umount", "--lazy", volume));
  assert.equal((await statfs(volume)).blocks, 0);
  await writeFile(`${volume}/file`, "from outside");
  const { address } = await startReplica({ cleanup, volume, redis: [(await startRedis({ cleanup })).url] });

  await exitsWith(0, ["capture"], { address });
  assert.equal((await safefile(["cat", "file", "--revision", "1"], { address })).stdout, "from outside");
  const { checks } = JSON.parse((await safefile(["doctor", volume, "--json"], { address })).stdout);
  assert.equal(checks.find(({ name }: { name: string }) => name === "space").result, "warn");
});
