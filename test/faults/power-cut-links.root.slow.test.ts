import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmod, mkdir, symlink } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import type { SafefileClient } from "@safefile/client";
import { Cluster } from "../crash/cluster.js";
import { now, run } from "../restore/jobs.js";
import { pretendReboot } from "../storage/recovery/copy.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { Disk, type FileSystem, whyNoDisk } from "./disk.js";

const FILE_SYSTEMS = (process.env.SAFEFILE_TEST_FILE_SYSTEMS ?? "ext4").split(",") as FileSystem[];

/** The name, type, mode and target of each entry. */
const entriesOf = (root: string): string[] =>
  execFileSync("find", ["tree", "-printf", "%p %y %m %l\n"], { cwd: root, encoding: "utf8" }).split("\n").sort();

for (const fileSystem of FILE_SYSTEMS)
  test(`I1: a power cut on ${fileSystem} loses no link, move or right of a directory that was acknowledged`, {
    skip: whyNoDisk(fileSystem) ?? false,
    timeout: 180_000,
  }, async (t) => {
    const cleanup = new Cleanup();
    t.after(() => cleanup.end());
    const disk = Disk.make(cleanup, fileSystem);
    const volume = path.join(disk.live, "volume");
    await mkdir(`${volume}/tree`, { recursive: true });
    await symlink("outside", `${volume}/tree/found`);
    const client = (await Cluster.start(cleanup, 1, { checkpointMs: 3_600_000 }, volume)).clients[0] as SafefileClient;
    for (const name of ["replaced", "deleted", "moved", "old/in"]) await client.link(`tree/${name}`, "old");
    await client.write("tree/file", Buffer.from("old"));
    await client.makeDirectory("tree/rights", { mode: 0o750 });
    const point = await now();
    await chmod(`${volume}/tree/rights`, 0o777);
    execFileSync("sync", ["-f", volume]);

    await run(client, { path: "tree/rights", tree: true, point });
    for (const name of ["replaced", "found", "file", "made/deep"])
      await client.link(`tree/${name}`, "new/".repeat(100), { overwrite: true });
    await client.remove("tree/deleted");
    await client.move("tree/moved", "tree/arrived");
    await client.move("tree/old", "tree/new");
    const acknowledged = entriesOf(volume);
    assert(acknowledged.includes("tree/rights d 750 "));

    const root = path.join(disk.cut().mount(cleanup), "volume");
    t.diagnostic(`the cut lost ${acknowledged.filter((each) => !entriesOf(root).includes(each)).length} entries`);
    await pretendReboot(root);
    const restarted = (await Cluster.start(cleanup, 1, {}, root)).clients[0] as SafefileClient;
    assert.deepEqual(entriesOf(root), acknowledged);
    const [, kept] = await all(restarted.revisions("tree/found"));
    assert.equal(Buffer.from(kept?.linkTarget ?? []).toString(), "outside");
  });
