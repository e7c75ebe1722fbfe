import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdir, readFile, stat } from "node:fs/promises";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { OWN_WORK } from "../../../services/admission/shares.js";
import { operationId } from "../../../services/model/operation.js";
import { openFormat } from "../../../services/storage/protocol/format.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import type { Handle, Volume } from "../../../services/volume/volume.js";
import { KeptFiles } from "../../../services/write/uploads/kept-files.js";
import { keptKey } from "../../../services/write/uploads/kept-name.js";
import { KeptUpload } from "../../../services/write/uploads/kept-upload.js";
import { Upload } from "../../../services/write/uploads/upload.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { tempVolume } from "../../support/volume.js";

const LIMITS = { inlineBytesMax: 1_000, uploadBytesMax: 1_000_000, uploadSyncBytes: 50_000 };
const PIECE = randomBytes(60_000);

/** An upload whose flushes end only when the test says so. `flushes` holds those that are waiting. */
async function start(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const real = cleanup.closing(await PosixVolume.open(root, "local", (error) => assert.fail(String(error.cause))));
  await openFormat(real);
  const flushes: PromiseWithResolvers<void>[] = [];
  const holding = (handle: Handle): Handle =>
    new Proxy(handle, {
      get(target, key) {
        const value: unknown = Reflect.get(target, key, target);
        if (key === "sync")
          return async () => {
            const flush = Promise.withResolvers<void>();
            flushes.push(flush);
            await flush.promise;
            await target.sync();
          };
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
  const volume = new Proxy<Volume>(real, {
    get(target, key) {
      const value: unknown = Reflect.get(target, key, target);
      if (key === "create") return async (name: never) => holding(await target.create(name));
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
  const operation = operationId("01JZZZZZZZZZZZZZZZZZZZZZZA" as never, 1);
  const facts = { permit: OWN_WORK, key: keptKey("main", "a.bin", "mine"), operation, path: "a.bin", uploadId: "mine" };
  const files = new KeptFiles(volume, 100);
  const upload = new KeptUpload(files, facts, LIMITS);
  const directory = path.join(root, ".safefile/uploads");
  /** How many bytes the state file calls safe from a power cut. */
  const believed = async (): Promise<number> => {
    const name = (await readdir(directory)).find((leaf) => leaf.endsWith(".state"));
    return name ? JSON.parse(await readFile(path.join(directory, name), "utf8")).syncedBytes : 0;
  };
  const sizeBytes = async (): Promise<number> => {
    const name = (await readdir(directory)).find((leaf) => !leaf.includes(".state"));
    return name ? (await stat(path.join(directory, name))).size : 0;
  };
  return {
    upload,
    plain: new Upload(volume, operation, LIMITS),
    flushes,
    believed,
    sizeBytes,
    held: () => files.best(facts.key),
  };
}

test("I7: an upload is flushed while more bytes arrive, and only the bytes from before the flush count as safe", async (t) => {
  const { upload, flushes, believed } = await start(t);
  await upload.write(PIECE, 0);
  await until("no flush began", () => flushes.length === 1);
  await upload.write(PIECE.subarray(0, 40_000), PIECE.length);
  assert.equal(await believed(), 0, "bytes counted as safe during their flush");
  flushes[0]?.resolve();
  await until("the flush was not recorded", async () => (await believed()) > 0);
  assert.equal(await believed(), PIECE.length, "what came while it was flushed may not have been");
  const disposed = upload[Symbol.asyncDispose]();
  await until("what is left was not flushed", () => flushes.length === 2);
  flushes[1]?.resolve();
  await disposed;
  assert.equal(await believed(), PIECE.length + 40_000);
});

test("an upload has at most one flush under way, and receives no more than may be lost", async (t) => {
  const { upload, flushes, sizeBytes } = await start(t);
  await upload.write(PIECE, 0);
  let isReceived = false;
  const second = upload.write(PIECE, PIECE.length).then(() => {
    isReceived = true;
  });
  await until("no flush began", () => flushes.length === 1);
  await until("the second piece was not written", async () => (await sizeBytes()) === 2 * PIECE.length);
  assert.equal(isReceived, false, "went on without bound");
  assert.equal(flushes.length, 1);
  flushes[0]?.resolve();
  await second;
  await until("the second flush did not begin", () => flushes.length === 2);
  flushes[1]?.resolve();
  upload.drop();
  await upload[Symbol.asyncDispose]();
});

test("I10: a failed flush fails the upload, is not repeated, and leaves no bytes behind", async (t) => {
  const { upload, flushes, held } = await start(t);
  await upload.write(PIECE, 0);
  await until("no flush began", () => flushes.length === 1);
  flushes[0]?.reject(Object.assign(new Error("input/output error"), { code: "EIO" }));
  await assert.rejects(upload.finish(), /input\/output error/);
  // The kernel reports a failure only once. A second flush would never end in this test.
  await upload[Symbol.asyncDispose]();
  assert.equal(flushes.length, 1);
  assert.equal(await held(), undefined);
});

test("I10: an upload without an id is flushed early, too, and fails with that flush", async (t) => {
  const { plain, flushes } = await start(t);
  await using upload = plain;
  await upload.write(PIECE);
  await upload.write(PIECE);
  assert.equal(flushes.length, 1);
  flushes[0]?.reject(Object.assign(new Error("input/output error"), { code: "EIO" }));
  await assert.rejects(upload.finish(), /input\/output error/);
});
