import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdir, open, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { SafefileClient } from "@safefile/client";
import { loadConfig } from "../../services/config/config.js";
import { recoverVolume } from "../../services/replica/offline/recover-volume.js";
import { Cluster } from "../crash/cluster.js";
import { contentOf } from "../crash/content.js";
import { pretendReboot } from "../storage/recovery/copy.js";
import { Cleanup } from "../support/cleanup.js";
import { type Cut, Disk, type FileSystem, whyNoDisk } from "./disk.js";

const FILE_SYSTEMS: readonly FileSystem[] = ["ext4", "xfs"];
const FILES = 80;
/** Some go into the journal, some into the store. */
const SIZES = [150, 20_000, 60_000, 90_000];
const CUTS_MAX = 20;
const OLD = Buffer.from("as it was before");

for (const fileSystem of FILE_SYSTEMS) {
  test(`I2: files on ${fileSystem} are whole after another power cut during their recovery`, {
    skip: whyNoDisk(fileSystem) ?? false,
    timeout: 300_000,
  }, async (t) => {
    const cleanup = Cleanup.of(t);
    const disk = Disk.make(cleanup, fileSystem);
    const volume = path.join(disk.live, "volume");
    await mkdir(volume);
    const cluster = await Cluster.start(cleanup, 1, { checkpointMs: 3_600_000 }, volume);
    const [client] = cluster.clients as [SafefileClient];
    const files = new Map(
      Array.from({ length: FILES }, (_, at) => [`${at}`, contentOf(`${at}`, SIZES[at % SIZES.length] as number)]),
    );
    for (const [name, bytes] of files) await client.write(name, bytes);
    await cluster.running[0]?.replica.kill();
    execFileSync("sync", ["-f", volume]);

    // After a cut, files that were overwritten just before may have their old content. Here all of them do.
    const first = disk.cut();
    const root = path.join(first.mount(cleanup), "volume");
    for (const name of files.keys()) await writeFile(path.join(root, name), OLD);
    await pretendReboot(root);
    execFileSync("sync", ["-f", root]);

    const cuts: Cut[] = [];
    const recovery = recoverVolume(loadConfig({ SAFEFILE_VOLUME_ROOT: root }));
    const ended = recovery.then(() => true);
    // Another program that flushes its file makes the newest names of all files durable, too.
    await using other = await open(path.join(root, "../other"), "w");
    while (OLD.equals(await readFile(path.join(root, "0"))) && !(await Promise.race([ended, sleep(1, false)])));
    do {
      await other.write("more\n");
      await other.sync();
      cuts.push(first.cut());
    } while (cuts.length < CUTS_MAX && !(await Promise.race([ended, sleep(5, false)])));
    await recovery;

    const found = { old: 0, recovered: 0 };
    for (const [at, cut] of cuts.entries()) {
      const looking = new Cleanup();
      try {
        const again = path.join(cut.mount(looking), "volume");
        for (const [name, bytes] of files) {
          const is = await readFile(path.join(again, name));
          if (is.equals(OLD)) found.old += 1;
          else if (is.equals(bytes)) found.recovered += 1;
          else assert.fail(`after cut ${at + 1} of ${cuts.length}, ${name} has ${is.length} of ${bytes.length} bytes`);
        }
      } finally {
        await looking.end();
      }
    }
    t.diagnostic(`${cuts.length} cuts, files as before ${found.old}, recovered ${found.recovered}`);
    assert(found.recovered > 0, "each cut came before the first file was recovered");
    for (const [name, bytes] of files) assert(bytes.equals(await readFile(path.join(root, name))), name);
  });
}
