import { hash } from "node:crypto";
import type { Handle } from "../../volume/volume.js";

export const sha256Of = (bytes: Uint8Array): Buffer => hash("sha256", bytes, "buffer");

export const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Copies `parts` into memory of its own. A view would keep its whole buffer alive, and send all of it to a thread. */
export function concatenated(parts: readonly Uint8Array[]): Buffer {
  const all = Buffer.allocUnsafeSlow(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** Fewer bytes than `length` where the file ends. */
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
