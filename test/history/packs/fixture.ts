import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import type { TestContext } from "node:test";
import { ulid } from "ulid";
import { sha256Of } from "../../../services/history/packs/bytes.js";
import type { KeyOrder } from "../../../services/history/packs/key-order.js";
import { isDelta, PACKS_DIRECTORY, type PackRef } from "../../../services/history/packs/pack.js";
import type { Packs } from "../../../services/history/packs/packs.js";
import { PackWriter } from "../../../services/history/packs/writer.js";
import { type IncarnationId, NO_OPERATION, type OperationId, operationId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { OperationRecord } from "../../../services/model/record.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { sampleContent, sampleRecord } from "../../storage/journal/sample.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempVolume } from "../../support/volume.js";

/** Bytes that do not compress, the same for the same seed. */
export const noise = (seed: unknown, sizeBytes: number): Buffer =>
  createHash("shake128", { outputLength: sizeBytes }).update(String(seed)).digest();

const incarnation = ulid() as IncarnationId;
let sequence = 0;
const nextOperation = (): OperationId => operationId(incarnation, ++sequence);

/** A volume with nothing but a directory for packs. */
export async function packFixture(t: Pick<TestContext, "after">): Promise<{ volume: PosixVolume; directory: string }> {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = cleanup.closing(await PosixVolume.open(root, "local", () => undefined));
  const directory = `${root}/.safefile/${PACKS_DIRECTORY}`;
  mkdirSync(directory, { recursive: true });
  return { volume, directory };
}

export function newWriter(packs: Packs, order?: KeyOrder): Promise<PackWriter> {
  const operation = nextOperation();
  return PackWriter.create(packs, { name: `1.${operation}`, volumeId: incarnation, operation, level: 3, order });
}

export const digested = (bytes: Uint8Array) => ({ sha256: sha256Of(bytes), sizeBytes: bytes.length });

export function recordOf(path: string, revision: number, content: ReturnType<typeof digested>): OperationRecord {
  const record = sampleRecord(nextOperation(), "", 0);
  const change = { path: path as FilePath, revision, content: { ...sampleContent(0), ...content } };
  return { ...record, changes: [{ ...record.changes[0]!, ...change }] };
}

/** Writes a pack with these revisions of each path, and a receipt for each. */
export async function packOf(
  packs: Packs,
  files: Record<string, readonly Buffer[]>,
  order?: KeyOrder,
): Promise<PackRef> {
  await using writer = await newWriter(packs, order);
  for (const [path, revisions] of Object.entries(files)) {
    const changes = [];
    for (const [at, bytes] of revisions.entries()) {
      const record = recordOf(path, at + 1, digested(bytes));
      changes.push({
        record,

        body: await writer.addContent(digested(bytes), () => [bytes]),
        externalBody: [],
      });
      writer.addReceipt(record);
    }
    const ranges = [{ first: 1, last: revisions.length, firstTimeMs: 1, baseOperation: NO_OPERATION }];
    await writer.addPath({ path: path as FilePath, ranges, changes });
  }
  return (await writer.finish()).ref;
}

export async function readOf(
  packs: Packs,
  ref: PackRef,
  path: string,
  revision: number,
  ...range: [offset?: number, limit?: number]
): Promise<Buffer> {
  const found = await packs.find(ref, path as FilePath, { revision });
  assert(found && found.body !== "lost" && !isDelta(found.body));
  return Buffer.concat(await listOf(packs.read(found.record.changes[0]!.content!, found.body, ...range)));
}

export async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}
