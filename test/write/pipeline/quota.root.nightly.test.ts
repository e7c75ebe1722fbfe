import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { listOf } from "../../history/packs/fixture.js";
import { Cleanup } from "../../support/cleanup.js";
import { exitsWith, safefile } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { worldOn } from "../../support/world.js";

test("a quota that only the file server knows fails the command, and is an incident until it is removed", {
  skip: whyNoDisk("xfs"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "xfs").live;
  mkdirSync(`${volume}/team`);
  const xfs = (command: string) => execFileSync("xfs_io", ["-c", command, `${volume}/team`]);
  // On a network volume the replica cannot read the projects of the server's file system.
  const { replica, client } = await worldOn(cleanup, volume, { config: { volumeKind: "network" } });
  await client.write("a", Buffer.from("only copy"));
  for (const command of ["chproj 42", "chattr +P"]) xfs(command);
  const moved = await exitsWith(1, ["mv", "a", "team/a"], replica);
  assert.match(moved.stderr, /committed and in the history, but not visible at "team\/a".*EXDEV/);
  assert.equal(readFileSync(`${volume}/a`, "utf8"), "only copy");
  const open = async () => (await listOf(client.incidents({ unresolvedOnly: true }))).map(({ path }) => path);
  await until(async () => (await open()).includes("team/a"));
  assert.equal((await safefile(["verify"], replica)).code, 1);
  xfs("chattr -P");
  await until(async () => (await open()).length === 0);
  assert.equal(readFileSync(`${volume}/team/a`, "utf8"), "only copy");
});
