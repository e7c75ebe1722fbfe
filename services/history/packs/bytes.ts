import { hash } from "node:crypto";
import type { Handle } from "../../volume/volume.js";

export const sha256Of = (bytes: Uint8Array): Buffer => hash("sha256", bytes, "buffer");

export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/**
 * Concatenates `parts` into a buffer that shares no memory. A view of a larger buffer would keep that whole buffer
 * alive, and posting the view to a thread would copy the whole buffer.
 */
export function concatenated(parts: readonly Uint8Array[]): Buffer {
  const all = Buffer.allocUnsafeSlow(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** Reads `length` bytes at `position`, or fewer if the file ends first. */
export async function readAt(handle: Handle, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafeSlow(length);
  return bytes.subarray(0, await handle.read(bytes, position));
}

/** The XOR of `parts`, as long as the longest. */
export function xorOf(parts: readonly Uint8Array[]): Buffer {
  const all = Buffer.allocUnsafeSlow(Math.max(0, ...parts.map(({ length }) => length))).fill(0);
  for (const part of parts) xorInto(all, part);
  return all;
}

function xorInto(all: Uint8Array, part: Uint8Array): void {
  const target = new DataView(all.buffer, all.byteOffset);
  const source = new DataView(part.buffer, part.byteOffset);
  let at = 0;
  for (; at + 4 <= part.length; at += 4) target.setInt32(at, target.getInt32(at) ^ source.getInt32(at));
  for (; at < part.length; at++) all[at]! ^= part[at]!;
}
