import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { decompressed } from "../../../services/restore/tar/compression.js";

async function* cutAt(bytes: Buffer, at: number): AsyncGenerator<Uint8Array> {
  yield bytes.subarray(0, at);
  yield bytes.subarray(at);
}

for (const [name, compress] of Object.entries({ gzip: gzipSync, zstd: zstdCompressSync }))
  test(`${name}: all frames are read, wherever a chunk ends`, async () => {
    // The second fills a buffer of the decompressor exactly.
    const parts = [randomBytes(500), Buffer.alloc(256 * 1024, "a"), Buffer.alloc(0), randomBytes(20)];
    const bytes = Buffer.concat(parts.map((part) => compress(part)));
    for (let at = 500; at <= bytes.length; at++)
      assert((await buffer(decompressed(cutAt(bytes, at)))).equals(Buffer.concat(parts)), `cut at ${at}`);
    await assert.rejects(buffer(decompressed(cutAt(Buffer.concat([bytes, Buffer.from("other bytes")]), 0))), /damaged/);
  });
