import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { readWhole, untilFresh } from "../../services/volume/network/stale-names.js";
import { PosixVolume } from "../../services/volume/posix.js";
import type { Handle, Name } from "../../services/volume/volume.js";
import { Cleanup } from "../support/cleanup.js";
import { ORDINARY_USER } from "../support/ordinary-user.js";
import { GlusterFs } from "./glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "./shared-volume.js";
import { whyNot } from "./two-hosts.js";

const { uid, gid } = ORDINARY_USER;
/** GlusterFS serves smaller files from the answer to their lookup. */
const CONTENT = Buffer.alloc(128 * 1024, "a");
const skip = whyNot("GlusterFS");

async function contentOf(opening: Promise<Handle>): Promise<Buffer> {
  await using handle = await opening;
  const bytes = Buffer.alloc(CONTENT.length);
  return bytes.subarray(0, await handle.read(bytes, 0));
}

test("a read outlasts the server's refusal of an open that this host has allowed", { skip }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [there, here] = await newDirectory((await mountOnTwoHosts(cleanup, GlusterFs.start)).volume);
  mkdirSync(`${there}/.safefile`);
  const volume = cleanup.closing(await PosixVolume.open(here, "network", (error) => assert.fail(error)));
  for (const directory of [here, `${here}/.safefile`]) chmodSync(directory, 0o755);
  const reads = {
    journal: (name: Name) => contentOf(volume.openFollowed(name)),
    manifest: (name: Name) => readWhole(volume, name),
    pack: (name: Name) => untilFresh(() => contentOf(volume.openRead(name))),
  };

  for (const [name, read] of Object.entries(reads))
    await t.test(`as of a ${name}`, async () => {
      const file = `${there}/.safefile/${name}`;
      writeFileSync(file, CONTENT, { mode: 0o600 });
      chownSync(file, uid, gid);
      // For a moment this host knows the true owner, while the server takes the file for root's.
      assert.equal(statSync(`${here}/.safefile/${name}`).uid, uid);
      chownSync(file, 0, 0);
      const given = once(spawn("sh", ["-c", 'sleep 0.5 && chown "$0" "$1"', `${uid}:${gid}`, file]), "close");
      process.seteuid?.(uid);
      try {
        assert.ok((await read(volume.control(name)))?.equals(CONTENT));
      } finally {
        process.seteuid?.(0);
        await given;
      }
    });

  await t.test("a refusal that lasts is reported as one", async () => {
    const file = `${there}/.safefile/taken`;
    writeFileSync(file, CONTENT, { mode: 0o600 });
    chownSync(file, uid, gid);
    statSync(`${here}/.safefile/taken`);
    chownSync(file, 0, 0);
    process.seteuid?.(uid);
    try {
      await assert.rejects(reads.journal(volume.control("taken")), { code: "EACCES" });
    } finally {
      process.seteuid?.(0);
    }
  });
});
