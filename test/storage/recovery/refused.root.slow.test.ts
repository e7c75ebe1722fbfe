/** A replay on a file system that refuses to publish some acknowledged changes again. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { exitsWith, safefile } from "../../support/cli.js";
import { refusal, toRemove } from "../../support/core.js";
import { eventually } from "../../support/eventually.js";
import { giveToOrdinaryUser, IS_ROOT } from "../../support/ordinary-user.js";
import { startReplica } from "../../support/replica.js";
import { beforeCut } from "./after-cut.js";

const chattr = (...options: string[]): void => void execFileSync("chattr", options, { stdio: "pipe" });

test("I1: an immutable file does not stop a replica from recovering, and is repaired before it is next changed", async (t) => {
  const { world, core, disk, found } = await beforeCut(t);
  for (const name of ["closed", "open", "removed"]) await core.write(name, "one");
  disk.sync();
  for (const name of ["closed", "open"]) await core.write(name, "two");
  await core.remove("removed");
  const root = await disk.cut();
  const at = (name: string): string => path.join(root, name);
  try {
    chattr("+i", at("closed"), at("removed"));
  } catch {
    return t.skip("chattr needs root, and a file system that knows it");
  }
  world.cleanup.defer(() => chattr("-i", at("closed")));
  try {
    const next = await found(root);
    const replayed = await next.replay.runIfNeeded();
    assert.deepEqual(
      { ...replayed, refused: replayed?.refused?.toSorted() },
      {
        ...{ paths: 3, republished: 1, leftOut: 0 },
        refused: ["closed", "removed"],
      },
    );
    assert.equal(readFileSync(at("open"), "utf8"), "two");
    assert.equal((await next.files.stat("closed" as never))?.type, "file", "it is read all the same");
    assert.equal((await refusal(next.write("closed", "three"))).reason, "PERMISSION_DENIED");
    // The next replica has nothing to replay, but still knows which paths need a repair.
    const last = await found(root);
    assert.equal(await last.replay.runIfNeeded(), undefined);
    assert.equal((await refusal(last.write("closed", "three"))).reason, "PERMISSION_DENIED");
    chattr("-i", at("closed"), at("removed"));
    const { record } = await last.write("closed", "three");
    assert.deepEqual([record?.changes[0]?.revision, record?.changes[0]?.external], [3, undefined]);
    assert.equal((await refusal(last.changeAll([toRemove("removed")]))).reason, "PATH_NOT_FOUND");
  } finally {
    chattr("-i", at("closed"));
  }
});

test("health names a path that the replay could not bring back, until it is changed", async (t) => {
  if (!IS_ROOT) return t.skip("only root can give a directory away");
  const { world, core, disk } = await beforeCut(t);
  const { cleanup, redis } = world;
  await core.write("foreign/file", "one");
  disk.sync();
  await core.write("foreign/file", "two");
  const volume = await disk.cut();
  giveToOrdinaryUser(volume);
  const shell = (command: string) => execFileSync("sh", ["-ec", command], { cwd: volume });
  shell("chown 4321 foreign");
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], config: { heartbeatMs: 200 } });
  const health = async () => (await safefile(["health"], replica)).stdout;
  const command = await eventually(async () => {
    const said = await health();
    return /"foreign\/file" is not as acknowledged.*?run `(.*?)`/.exec(said)?.[1] ?? assert.fail(said);
  });
  shell(command);
  await exitsWith(0, ["rollback", "foreign/file", "2"], replica);
  assert.equal(readFileSync(`${volume}/foreign/file`, "utf8"), "two");
  await eventually(async () => assert.match(await health(), /is serving\n$/));
});

test("I1: a removed directory that came back in a lower layer of overlayfs is removed again", async (t) => {
  if (process.getuid?.() !== 0) return t.skip("mounting needs root");
  const { world, core, disk, found } = await beforeCut(t);
  await core.changeAll([{ ...toRemove("d", "REMOVE_DIRECTORY"), kind: "MAKE_DIRECTORY" }]);
  disk.sync();
  await core.changeAll([toRemove("d", "REMOVE_DIRECTORY")]);
  const lower = await disk.cut();
  const [upper, work, merged] = ["upper", "work", "merged"].map((name) => `${disk.synced}-${name}`) as [
    string,
    string,
    string,
  ];
  for (const directory of [upper, work, merged]) mkdirSync(directory);
  world.cleanup.defer(() => execFileSync("rm", ["-rf", upper, work, merged]));
  const options = `lowerdir=${lower},upperdir=${upper},workdir=${work},redirect_dir=off`;
  execFileSync("mount", ["-t", "overlay", "overlay", "-o", options, merged]);
  world.cleanup.defer(() => execFileSync("umount", ["-l", merged]));
  const next = await found(merged);
  assert.deepEqual(await next.replay.runIfNeeded(), { paths: 1, republished: 1, leftOut: 0 });
  assert.equal(await next.files.peek("d" as never), undefined);
});
