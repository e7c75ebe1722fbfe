/** Compares two contents of one file by samples, to tell damage from work (docs/internals/alarms.md). */

import { createHash } from "node:crypto";
import { brotliDecompressSync, constants, inflateSync } from "node:zlib";
import { type ContentSample, damageOf, isText, SAMPLE_BYTES, verdictOf } from "../../capture/verdicts/verdict.js";
import { asHint } from "../../model/async/hint.js";
import { type Content, sameBytes } from "../../model/content.js";
import type { Store } from "../../storage/objects/store.js";
import type { ReadRange } from "../../volume/scan/sample.js";
import { isWrittenByGit } from "./git-state.js";

/** A content up to this size is compared in full, by its digest. */
const WHOLE_BYTES_MAX = 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;
/** How many ranges stand for a content that is not read in full. They include its first and last bytes. */
const RANGES = 16;
/** A changed text up to this size is searched in full for bytes that are no text. */
const SEARCHED_BYTES_MAX = 16 * 1024 * 1024;
/** A shorter content does not show whether it compresses. */
const TELLING_BYTES_MIN = 256;

/** The bytes of a revision or of a live file. */
export interface Bytes {
  readonly sizeBytes: number;
  /** Undefined for a live file. */
  readonly sha256?: Uint8Array | undefined;
  readonly read: ReadRange;
}

/** The kinds of loss (`LossKind`), and the changes that lose nothing. An edit is `edited` unless it is all text. */
export type ContentChange =
  | "same"
  | "appended"
  | "by git"
  | "text edited"
  | "edited"
  | "replaced"
  | "emptied"
  | "ruined";

export function storedBytes(store: Store, content: Content): Bytes {
  const read: ReadRange = async (position, sizeBytes) => {
    const chunks: Uint8Array[] = [];
    for await (const chunk of store.read(content, position, sizeBytes)) chunks.push(chunk);
    return Buffer.concat(chunks);
  };
  return { sizeBytes: content.sizeBytes, sha256: content.sha256, read };
}

export const sampleOf = async (path: string, { read }: Bytes) => ({ path, bytes: await read(0, SAMPLE_BYTES) });

export async function changeBetween(path: string, before: Bytes, after: Bytes): Promise<ContentChange> {
  if (before.sha256 && after.sha256 && sameBytes(before.sha256, after.sha256)) return "same";
  const old = await sampleOf(path, before);
  const now = await sampleOf(path, after);
  if (now.bytes.subarray(0, old.bytes.length).equals(old.bytes) && (await beginsWith(after, before))) {
    if (after.sizeBytes === before.sizeBytes) return "same";
    return before.sizeBytes > 0 || !looksRandom(now.bytes) ? "appended" : "edited";
  }
  const { kind } = damageOf(old, now);
  if (kind !== "emptied" && (await isWrittenByGit(path, after))) return "by git";
  if (kind !== "edited") return kind === "deleted" ? "replaced" : kind;
  return (await isAllText(after)) ? "text edited" : "edited";
}

async function isAllText({ sizeBytes, read }: Bytes): Promise<boolean> {
  const isWhole = sizeBytes <= SEARCHED_BYTES_MAX;
  const readBytes = isWhole ? CHUNK_BYTES : SAMPLE_BYTES;
  const count = isWhole ? Math.ceil(sizeBytes / CHUNK_BYTES) : RANGES;
  for (const position of rangesIn(sizeBytes, readBytes, count)) {
    const bytes = await read(position, readBytes);
    for (const at of rangesIn(bytes.length, SAMPLE_BYTES, Infinity))
      if (!isText(bytes.subarray(at, at + SAMPLE_BYTES))) return false;
  }
  return true;
}

/** Whether a content may be encrypted, by its first bytes alone. */
export function looksRandom(bytes: Buffer): boolean {
  const verdict = verdictOf({ path: "", bytes }, []);
  if (verdict === "sound" || (verdict === "unknown" && bytes.length >= TELLING_BYTES_MIN)) return false;
  // A zlib stream, such as an object of git, has too short a magic number for the list of formats.
  return bytes[0] !== 0x78 || !asHint(() => inflateSync(bytes, { finishFlush: constants.Z_SYNC_FLUSH }))?.length;
}

/** Whether a file may be compressed by Brotli. That format has no magic number, so it looks like an encrypted one. */
export function mayBeBrotli({ path, bytes }: ContentSample): boolean {
  if (!path.endsWith(".br")) return false;
  try {
    brotliDecompressSync(bytes, { finishFlush: constants.BROTLI_OPERATION_FLUSH, maxOutputLength: WHOLE_BYTES_MAX });
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE";
  }
}

async function beginsWith(after: Bytes, { sizeBytes, sha256, read }: Bytes): Promise<boolean> {
  const isSameSize = after.sizeBytes === sizeBytes;
  if (after.sizeBytes < sizeBytes || (isSameSize && after.sha256) || !sha256) return false;
  if (sizeBytes > WHOLE_BYTES_MAX) {
    for (const position of rangesIn(sizeBytes))
      if (!(await read(position, SAMPLE_BYTES)).equals(await after.read(position, SAMPLE_BYTES))) return false;
    if (!isSameSize) return true;
  }
  const digest = createHash("sha256");
  for (let at = 0; at < sizeBytes; at += CHUNK_BYTES)
    digest.update(await after.read(at, Math.min(CHUNK_BYTES, sizeBytes - at)));
  return sameBytes(digest.digest(), sha256);
}

/** The positions of evenly spread ranges. They overlap rather than end with a short one. */
function rangesIn(sizeBytes: number, rangeBytes = SAMPLE_BYTES, countMax = RANGES): number[] {
  const count = Math.min(countMax, Math.ceil(sizeBytes / rangeBytes));
  const lastAt = Math.max(0, sizeBytes - rangeBytes);
  return Array.from({ length: count }, (_, at) => Math.floor((lastAt * at) / Math.max(1, count - 1)));
}
