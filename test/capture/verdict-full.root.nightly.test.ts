/** A full volume is not safe, even if the history has every file. */
import assert from "node:assert/strict";
import test from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { worldOn } from "../support/world.js";

for (const [name, config] of Object.entries({ with: {}, without: { reserveBytes: 0 } }))
  test(`status counts a full volume ${name} a reserve`, { skip: whyNoDisk("ext4") }, async (t) => {
    const cleanup = Cleanup.of(t);
    const disk = SmallDisk.make(cleanup, "ext4");
    const { replica, client } = await worldOn(cleanup, disk.live, { config });
    const status = () => safefile(["status", "docs", "--check-safe"], replica);
    await client.write("docs/a", "a");

    disk.fill("blocks");
    const full = await status();
    assert.match(full.stdout, /^verdict +The volume is full, as of /m);
    assert.equal(full.code, 8);

    disk.empty();
    await client.write("docs/b", "b");
    assert.equal((await status()).code, 0);
  });
