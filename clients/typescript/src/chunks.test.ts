import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createReadStream } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { chunksOf, type UploadSource } from "./chunks.js";

const CHUNK_BYTES = 256 * 1024;

async function joined(source: UploadSource): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of chunksOf(source, CHUNK_BYTES)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

test("the stream of a file is read in whole chunks, and loses no byte", async (t) => {
  const directory = await mkdtemp(path.join(tmpdir(), "safefile-chunks-"));
  t.after(() => rm(directory, { recursive: true }));
  const file = path.join(directory, "file");
  for (const sizeBytes of [0, 5, 3 * CHUNK_BYTES + 5]) {
    const bytes = randomBytes(sizeBytes);
    await writeFile(file, bytes);
    const fresh = createReadStream(file);
    assert.ok(bytes.equals(await joined(fresh)));
    assert.equal(fresh.readableHighWaterMark, CHUNK_BYTES);
    const begun = createReadStream(file);
    await once(begun, "readable");
    assert.ok(bytes.equals(await joined(begun)));
  }
  await assert.rejects(joined(createReadStream(path.join(directory, "missing"))), { code: "ENOENT" });
});
