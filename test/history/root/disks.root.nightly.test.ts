import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { test } from "node:test";
import { until } from "../../../services/model/async/waiting.js";
import { whyNoDisk } from "../../faults/disk.js";
import { Freezable, whyNoFreezing } from "../../faults/frozen.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { Cleanup } from "../../support/cleanup.js";
import { ORDINARY_USER } from "../../support/ordinary-user.js";
import { siteOf } from "./site.js";

const options = { skip: whyNoDisk("xfs") ?? false, timeout: 300_000 };
const PATIENCE = { msMax: 60_000, pauseMs: 200 };
const PHOTO_BYTES = 512 * 1024;
const JPEG = Buffer.from([0xff, 0xd8, 0xff, 0xe0]);

const shell = (script: string, cwd: string): string => execFileSync("sh", ["-ec", script], { cwd, encoding: "utf8" });

function owned(directory: string): string {
  fs.mkdirSync(directory, { recursive: true });
  shell(`chown -R ${ORDINARY_USER.uid}:${ORDINARY_USER.uid} .`, directory);
  return directory;
}

for (const suffix of ["", ".locked"])
  test(
    `photos that fill 90 % of a disk come back after an attack that ${suffix ? "renames" : "overwrites"} them`,
    options,
    async (t) => {
      const cleanup = Cleanup.of(t);
      const volume = SmallDisk.make(cleanup, "ext4", { sizeMiB: 300 }).live;
      const share = owned(`${volume}/share`);
      const { blocks, bavail, bsize } = fs.statfsSync(volume);
      const photos = Array.from(
        { length: Math.ceil((0.9 * bavail * bsize) / PHOTO_BYTES) },
        (_, at) => `${share}/${at}.jpg`,
      );
      for (const photo of photos)
        fs.writeFileSync(photo, Buffer.concat([JPEG, randomBytes(PHOTO_BYTES - JPEG.length)]));
      const before = shell("cksum *", share);
      const site = await siteOf(cleanup, { volume: owned(volume) });
      owned(site.historyRoot);
      const { run } = await site.start();
      await run("capture share --every 1h");
      await run("capture share");
      await run("status share --check");
      for (const photo of photos) {
        fs.writeFileSync(photo, randomBytes(PHOTO_BYTES), { flag: "r+" });
        fs.renameSync(photo, photo + suffix);
      }
      await run("capture share");
      const alarm = await run("incidents");
      const [, cure = assert.fail(alarm)] = /safefile (restore [^`\n]*)/.exec(alarm) ?? [];
      assert.doesNotMatch(cure, /--make-room/);
      await run(cure);
      assert.equal(shell("cksum *", share), before);
      await run("prune");
      const usedBytes = Number.parseInt(shell("du -sB1 --exclude=reserve .safefile", volume), 10);
      t.diagnostic(`.safefile takes ${usedBytes} of ${blocks * bsize} bytes`);
      assert(usedBytes < (blocks * bsize) / 100, shell("du -s .safefile/*", volume));
    },
  );

for (const full of ["tree", "history"] as const)
  test(
    `I11, I20: with the ${full} full, a change is refused whole, and deletes and a prune work`,
    options,
    async (t) => {
      const cleanup = Cleanup.of(t);
      const disks = { tree: SmallDisk.make(cleanup, "ext4"), history: SmallDisk.make(cleanup, "ext4") };
      const roots = { volume: owned(`${disks.tree.live}/data`), historyRoot: owned(`${disks.history.live}/data`) };
      const { start } = await siteOf(cleanup, roots);
      const first = await start();
      const contents = Array.from({ length: 6 }, () => randomBytes(900_000));
      for (const bytes of contents) await first.client.write("a", bytes);
      await first.client.write("b", contents[0]!);
      disks[full].fill("blocks");
      const message = full === "tree" ? /The volume / : /The history root /;
      await assert.rejects(first.client.write("a", randomBytes(900_000)), { reason: "VOLUME_FULL", message });
      assert(fs.readFileSync(`${roots.volume}/a`).equals(contents.at(-1)!));
      await first.replica.kill();
      const { client, run } = await start();
      await client.remove("b");
      await run("retention a --keep-last 2");
      assert.match(await run("prune"), /removed r1-r4 of a/);
      disks[full].empty();
      await client.write("a", randomBytes(900_000));
      await run("verify");
    },
  );

test("the history moves off a full disk", options, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4");
  const { start, move } = await siteOf(cleanup, { volume: owned(`${disk.live}/data`) });
  const { client, replica } = await start({ config: { historyRoot: undefined } });
  await client.write("a", randomBytes(900_000));
  await replica.stop();
  disk.fill("blocks");
  const { code, said } = await move();
  assert.equal(code, 0, said);
  await (await start()).run("verify");
});

test("I14: while the history root hangs, calls are answered", {
  ...options,
  skip: whyNoFreezing() ?? false,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = Freezable.make(cleanup);
  const { start } = await siteOf(cleanup, { historyRoot: owned(`${disk.root}/history`) });
  const { client, replica, run } = await start({ config: { volumeSilentMs: 1_000 } });
  await client.write("a", Buffer.from("before"));
  disk.freeze(cleanup);
  try {
    assert(await until(PATIENCE, () => replica.logs().includes("the volume does not answer")));
    assert.match(await run("health", 5), /is not serving/);
  } finally {
    disk.thaw();
  }
  assert(await until(PATIENCE, () => replica.logs().includes("the volume answers again")));
  await client.write("a", Buffer.from("after"));
  await run("verify");
});
