import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, readdirSync, statSync } from "node:fs";
import { test } from "node:test";
import { toRemove, toWrite } from "../../support/core.js";
import { beforeCut } from "./after-cut.js";

test("I1: an ordinary user's replay repairs read-only directories, and files that it may not read", async (t) => {
  const { world, core, disk, found } = await beforeCut(t);
  const shell = (line: string) => void execFileSync("sh", ["-c", line]);
  for (const name of ["closed/gone", "closed/moved", "shut"]) await core.write(name, "one");
  await core.changeAll([{ ...toRemove("closed/empty"), kind: "MAKE_DIRECTORY", mode: 0o555 }]);
  chmodSync(`${world.root}/closed`, 0o555);
  disk.sync();
  await core.changeAll([
    toRemove("closed/empty", "REMOVE_DIRECTORY"),
    toRemove("closed/gone"),
    { ...toRemove("made"), kind: "MAKE_DIRECTORY", mode: 0o500 },
    { ...toWrite("closed/moved", "two"), kind: "RESTORE" },
    { ...toWrite("made/in", "two"), kind: "RESTORE" },
    { ...toWrite("shut", "two"), mode: 0 },
  ]);
  const root = await disk.cut();
  world.cleanup.defer(() => shell(`chmod -R u+rwx ${world.root}*`));
  // The new mode has reached the disk, and the new bytes have not.
  chmodSync(`${root}/shut`, 0);
  const replayed = await (await found(root)).replay.runIfNeeded();
  assert.deepEqual([replayed?.refused, replayed?.republished], [undefined, 6]);
  assert.deepEqual([readdirSync(`${root}/closed`), readdirSync(`${root}/made`)], [["moved"], ["in"]]);
  const modes = ["closed", "made", "shut"].map((name) => statSync(`${root}/${name}`).mode & 0o7777);
  assert.deepEqual(modes, [0o555, 0o500, 0]);
});
