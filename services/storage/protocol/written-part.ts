/** Finds out from a log's bytes what earlier publishers of an append in place have written. */
import { createHash } from "node:crypto";
import { type Content, sameBytes } from "../../model/content.js";
import type { InPlace } from "../../model/record.js";
import type { Handle } from "../../volume/volume.js";
import { readHandle } from "../objects/store.js";

/** The first `sizeBytes` of the append are in the file at `position`. */
export interface WrittenPart {
  readonly position: number;
  readonly sizeBytes: number;
}

interface Append {
  readonly change: { readonly inPlace: InPlace; readonly content: Content };
  readonly bytes: Uint8Array;
}

/** Whether the file begins with the content on which the append was made. */
export async function hasBase(file: Handle, { change, bytes }: Append): Promise<boolean> {
  const digest = createHash("sha256");
  for await (const chunk of readHandle(file, 0, change.inPlace.offset)) digest.update(chunk);
  return sameBytes(digest.update(bytes).digest(), change.content.sha256);
}

/**
 * A part that is not the whole append ends the file, and may be empty. Undefined if only other bytes were found.
 *
 * A wrong match would lose a line, and a missed one only repeats it. So a file without the base is not searched: an
 * equal line in it may be an older one.
 */
export async function writtenPartOf(file: Handle, append: Append, isOnBase: boolean): Promise<WrittenPart | undefined> {
  const { bytes } = append;
  const position = isOnBase ? append.change.inPlace.offset : 0;
  const buffer = Buffer.alloc(bytes.length + Number(!isOnBase));
  const found = buffer.subarray(0, await file.read(buffer, position));
  // A power cut may have left zeros in the place of the bytes.
  if (found.every((byte, at) => byte === bytes[at] || (isOnBase && byte === 0)))
    return { position, sizeBytes: found.length };
  return isOnBase ? await afterNewline(file, bytes, position) : undefined;
}

async function afterNewline(file: Handle, bytes: Uint8Array, from: number): Promise<WrittenPart | undefined> {
  const at = await indexIn(file, Buffer.concat([Buffer.from("\n"), bytes]), from);
  return at === undefined ? undefined : { position: at + 1, sizeBytes: bytes.length };
}

/** The first position of `wanted` in the file, from `from` on. */
export async function indexIn(file: Handle, wanted: Uint8Array, from: number): Promise<number | undefined> {
  let window = Buffer.alloc(0);
  let end = from;
  for await (const chunk of readHandle(file, from, (await file.stat()).sizeBytes)) {
    window = Buffer.concat([window.subarray(-wanted.length), chunk]);
    end += chunk.length;
    const at = window.indexOf(wanted);
    if (at >= 0) return end - window.length + at;
  }
  return undefined;
}
