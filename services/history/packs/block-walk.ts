/** Opens a pack whose header, directory or trailer is damaged, by what its other parts tell (I18). */
import { crc32c } from "@node-rs/crc32";
import { incarnationOf, isOperationId, type OperationId } from "../../model/operation.js";
import { openFormat } from "../../storage/protocol/format.js";
import type { Handle } from "../../volume/volume.js";
import { BLOCK_HEADER_BYTES, type Block, BlockKind, unseal } from "./block.js";
import { readAt, sha256Of } from "./bytes.js";
import type { PackDependencies } from "./dependencies.js";
import { encodeHeader, HEADER_BYTES } from "./envelope.js";
import { entriesIn } from "./table.js";

/** In the order of the file. */
const TABLES = [BlockKind.revisions, BlockKind.receipts, BlockKind.loans];
/** Sorts behind every key. */
const LAST_KEY = "\xff".repeat(256);

/** The operation that wrote a pack, by its name; undefined for a name that does not tell. */
function writerOf(name: string): OperationId | undefined {
  const operation = name.slice(name.indexOf(".") + 1);
  return isOperationId(operation) ? operation : undefined;
}

/** Whether `header` is sound, and not that of another pack. */
export function isHeaderOf(name: string, header: Buffer): boolean {
  if (header.length < HEADER_BYTES || header.readUInt32LE(60) !== crc32c(header.subarray(0, 60))) return false;
  const writer = `${incarnationOf(header.subarray(32, 48))}.${header.readBigUInt64LE(48)}`;
  return (writerOf(name) ?? writer) === writer;
}

/** What the header of a pack can have been. The digest in its trailer tells which one it was. */
export async function headersOf({ volume, keys }: PackDependencies, name: string, damaged: Buffer): Promise<Buffer[]> {
  const operation = writerOf(name);
  if (!operation || damaged.length < HEADER_BYTES) return [];
  // A copy of a volume gets another id.
  const volumeIds = [(await openFormat(volume)).volumeId, incarnationOf(damaged.subarray(16, 32))];
  return volumeIds.flatMap((id) => [undefined, ...keys].map((key) => encodeHeader(id, operation, key)));
}

/**
 * Lists the blocks of a pack by their checksums, up to the first that is damaged. `directoryAt` is known if the trailer is
 * sound. A table that may have more blocks ends with one that never reads, so that no key counts as absent.
 */
export async function walkBlocks(handle: Handle, key: Uint8Array | undefined, directoryAt?: number): Promise<Block[]> {
  const { sizeBytes } = await handle.stat();
  const blocks: Block[] = [];
  let offset = HEADER_BYTES;
  let isWhole = false;
  while (!isWhole) {
    const stored = offset === directoryAt ? undefined : await soundAt(handle, offset, sizeBytes);
    const kind = stored?.readUInt8(12) ?? 0;
    const sha256 = stored && sha256Of(stored);
    // Parity comes behind all tables.
    isWhole = offset === directoryAt || kind === BlockKind.directory || kind === BlockKind.parity;
    if (isWhole || !stored || !sha256 || !(kind in BlockKind)) break;
    const block = { number: blocks.length, kind, offset, length: stored.length, sha256, dueMs: 0 };
    const raw =
      kind === BlockKind.contents ? new Uint8Array() : unseal({ stored, sha256 }, { key, block: block.number });
    if (typeof raw === "string") break;
    const entries = [...entriesIn(Buffer.from(raw))];
    blocks.push({ ...block, firstKey: entries[0]?.key ?? "", lastKey: entries.at(-1)?.key ?? "" });
    offset += stored.length;
  }
  const reached = TABLES.indexOf(blocks.at(-1)?.kind ?? BlockKind.contents);
  for (const kind of isWhole ? [] : TABLES.slice(Math.max(0, reached))) {
    const keys = { firstKey: `${blocks.findLast((each) => each.kind === kind)?.lastKey ?? ""}\0`, lastKey: LAST_KEY };
    blocks.push({ number: blocks.length, kind, offset, length: 0, sha256: new Uint8Array(), dueMs: 0, ...keys });
  }
  return blocks;
}

async function soundAt(handle: Handle, offset: number, sizeBytes: number): Promise<Buffer | undefined> {
  const header = await readAt(handle, offset, BLOCK_HEADER_BYTES);
  const length = header.length === BLOCK_HEADER_BYTES ? BLOCK_HEADER_BYTES + header.readUInt32LE(4) : 0;
  if (length === 0 || offset + length > sizeBytes) return undefined;
  const stored = await readAt(handle, offset, length);
  return stored.readUInt32LE(0) === crc32c(stored.subarray(4)) ? stored : undefined;
}
