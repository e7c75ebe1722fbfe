import assert from "node:assert/strict";
import { readFile, rm } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { ioError, toWrite } from "../../support/core.js";
import { beforeCut } from "./after-cut.js";

/** A content within one read of the journal, one that needs a second read, and one in several pieces of an object. */
const SIZES_BYTES = [100, 20_000, 600_000];

test("I1: files lost in a power cut come back whole, whatever their size, with their attributes", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  const contents = SIZES_BYTES.map((sizeBytes) => Buffer.alloc(sizeBytes, `${sizeBytes} `));
  for (const bytes of contents) await core.write(`${bytes.length}`, bytes);
  const set = { tag: Buffer.from("kept") };
  await core.changeAll([{ ...toWrite("tagged", "one"), xattrs: { set, remove: [] } }]);
  disk.sync();
  const root = await disk.cut();
  for (const name of [...SIZES_BYTES, "tagged"]) await rm(path.join(root, `${name}`));
  const next = await found(root);
  assert.equal((await next.replay.runIfNeeded())?.republished, 4);
  for (const bytes of contents) assert(bytes.equals(await readFile(path.join(root, `${bytes.length}`))));
  const { live } = await next.volume.find("tagged" as never);
  await using tagged = live;
  assert.deepEqual({ ...(await next.volume.extended(tagged)).xattrs }, set);
});

test("I7: a staged file that another replayer has taken away is staged again", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  await core.write("f", "one");
  const root = await disk.cut();
  await rm(path.join(root, "f"), { force: true });
  let isTaken = false;
  const next = await found(root, {
    tamper: {
      rename: async (real, source, target) => {
        const isPublished =
          source.at.includes("/staging/") && !target.at.includes("/.safefile/") && target.at.endsWith("/f");
        if (isPublished && !isTaken) {
          isTaken = true;
          await real.unlink(source);
          throw ioError("ENOENT");
        }
        await real.rename(source, target);
      },
    },
  });
  await next.replay.runIfNeeded();
  assert(isTaken);
  assert.equal(await readFile(path.join(root, "f"), "utf8"), "one");
});

test("I7: a deleted file that came back in a power cut is removed, even if its baton moves once meanwhile", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  await core.write("f", "one");
  disk.sync();
  await core.remove("f");
  const root = await disk.cut();
  assert.equal(await readFile(path.join(root, "f"), "utf8"), "one");
  let refused = 0;
  const next = await found(root, {
    tamper: {
      rename: async (real, source, target) => {
        const isTaken = target.at.includes("/batons/") && !source.at.includes("/births/");
        if (isTaken && refused++ === 0) throw ioError("ENOENT");
        await real.rename(source, target);
      },
    },
  });
  await next.replay.runIfNeeded();
  assert(refused > 1);
  await assert.rejects(readFile(path.join(root, "f")), { code: "ENOENT" });
});
