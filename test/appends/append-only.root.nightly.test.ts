import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { type Tamper, World } from "../support/core.js";
import { startRedis } from "../support/redis.js";
import { LOG, toAppend } from "../write/pipeline/queued.js";
import { append, appendUnleased } from "./fixture.js";

for (const volumeKind of ["local", "network"] as const)
  test(`I5: an append-only log on a ${volumeKind} volume takes each append once`, {
    skip: whyNoDisk("ext4") ?? false,
  }, async (t) => {
    const cleanup = Cleanup.of(t);
    const world = new World(cleanup, SmallDisk.make(cleanup, "ext4").live, await startRedis({ cleanup }));
    const tamper: Tamper = {};
    const [core, other] = [
      await world.core({ config: { volumeKind }, tamper }),
      await world.core({ config: { volumeKind } }),
    ];
    const file = `${world.root}/${LOG}`;
    await core.write(LOG, "old\n");
    execFileSync("chattr", ["+a", file]);
    assert.ok((await core.changeAll([toAppend("plain\n")])).inPlace);
    fs.appendFileSync(file, "theirs\n");
    // The replica freezes after its write, so that the other one finds the bytes.
    tamper.removeDirectory = async (real, name) => {
      if (name.controlPath?.startsWith("committed/")) {
        delete tamper.removeDirectory;
        await appendUnleased(other, "next\n");
      }
      await real.removeDirectory(name);
    };
    assert.ok((await append(core, "in place\n")).inPlace);
    assert.equal(fs.readFileSync(file, "utf8"), "old\nplain\ntheirs\nin place\nnext\n");
  });
