import { hash } from "node:crypto";

export const sha256Of = (bytes: Uint8Array): Buffer => hash("sha256", bytes, "buffer");

export const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Copies `parts` into memory of its own. A view would keep its whole buffer alive, and send all of it to a thread. */
export function joined(parts: readonly Uint8Array[]): Buffer {
  const all = Buffer.allocUnsafeSlow(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}
