import assert from "node:assert/strict";
import { test } from "node:test";
import type { Content } from "../../../services/model/content.js";
import type { Edit } from "../../../services/model/operation-request.js";
import type { Store } from "../../../services/storage/objects/store.js";
import type { PathBase } from "../../../services/write/pipeline/base.js";
import { resolveSource } from "../../../services/write/pipeline/resolved-source.js";
import { fc } from "../../support/properties.js";

const SIZE_MAX = 64;

/** Chunks of random sizes, and the content that they form together. Each byte holds its own offset. */
const chunked = fc.array(fc.integer({ min: 1, max: 16 }), { maxLength: 6 }).map((sizes) => {
  const whole = Buffer.from(Array.from({ length: sizes.reduce((sum, size) => sum + size, 0) }, (_, at) => at));
  let end = 0;
  const chunks = sizes.map((size) => {
    end += size;
    return whole.subarray(end - size, end);
  });
  return { whole, chunks };
});

/** Edits in rising order that do not overlap, described by the gaps between them. */
const gaps = fc.array(
  fc.record({
    gap: fc.integer({ min: 0, max: 12 }),
    lengthBytes: fc.integer({ min: 0, max: 24 }),
    data: fc.uint8Array({ min: 200, maxLength: 6 }),
  }),
  { maxLength: 8 },
);

function editsWithin(sizeBytes: number, wanted: readonly { gap: number; lengthBytes: number; data: Uint8Array }[]) {
  const edits: Edit[] = [];
  let end = 0;
  for (const { gap, lengthBytes, data } of wanted) {
    const offset = Math.min(end + gap, sizeBytes);
    const length = Math.min(lengthBytes, sizeBytes - offset);
    edits.push({ offset, lengthBytes: length, data });
    end = offset + length;
  }
  return edits;
}

/** The reference implementation: it applies the last edit first, so that the offsets of the others stay valid. */
const naive = (whole: Buffer, edits: readonly Edit[]): Buffer =>
  edits.reduceRight(
    (now, { offset, lengthBytes, data }) =>
      Buffer.concat([now.subarray(0, offset), data, now.subarray(offset + lengthBytes)]),
    whole,
  );

async function patched(chunks: readonly Uint8Array[], sizeBytes: number, edits: readonly Edit[]): Promise<Buffer> {
  const store = {
    read: async function* () {
      yield* chunks;
    },
  } as unknown as Store;
  const base = { intent: { path: "p" }, content: { sizeBytes } as Content } as PathBase;
  const given = await resolveSource({ from: "patch", edits, sha256: undefined }, base, [base], store);
  const parts: Uint8Array[] = [];
  for await (const part of given.chunks) parts.push(Buffer.from(part));
  assert(parts.every((part) => part.length > 0));
  return Buffer.concat(parts);
}

test("edits applied chunk by chunk give the same content as edits applied to the whole, whatever the chunk sizes", async () => {
  await fc.assert(
    fc.asyncProperty(chunked, gaps, async ({ whole, chunks }, wanted) => {
      assert(whole.length <= SIZE_MAX * 2);
      const edits = editsWithin(whole.length, wanted);
      assert.deepEqual(await patched(chunks, whole.length, edits), naive(whole, edits));
    }),
    { numRuns: 3_000 },
  );
});

test("an edit that reaches beyond the end by any number of bytes is refused", async () => {
  await fc.assert(
    fc.asyncProperty(chunked, fc.nat(), fc.integer({ min: 1 }), async ({ whole, chunks }, offset, beyond) => {
      const at = Math.min(offset, whole.length);
      const edits = [{ offset: at, lengthBytes: whole.length - at + beyond, data: Buffer.alloc(0) }];
      await assert.rejects(patched(chunks, whole.length, edits), /reaches to byte/);
    }),
    { numRuns: 300 },
  );
});
