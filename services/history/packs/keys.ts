import { hkdfSync } from "node:crypto";

/** A key that encrypts packs. Its id stands in their headers and tells nothing about the secret. */
export interface PackKey {
  readonly id: number;
  readonly secret: Uint8Array;
}

/** Parses a key file: one key on each line, `#` begins a comment. Throws RangeError, which never quotes the file. */
export function parseKeys(text: string): PackKey[] {
  const keys = text.split("\n").flatMap((line, at) => {
    const digits = line.replace(/#.*/s, "").trim();
    if (digits === "") return [];
    if (!/^[0-9a-f]{64}$/i.test(digits))
      throw new RangeError(`line ${at + 1} is not a key of 64 hexadecimal digits; make one with: openssl rand -hex 32`);
    const secret = Buffer.from(digits, "hex");
    return [{ id: Buffer.from(hkdfSync("sha256", secret, "", "safefile key id", 4)).readUInt32LE(), secret }];
  });
  if (keys.length === 0) throw new RangeError("it has no key; make one with: openssl rand -hex 32");
  return keys;
}

/**
 * Derives the encryption key of one pack from its header. The header contains an operation id that is never reused, so
 * no two packs share a key.
 */
export const keyOfPack = ({ secret }: PackKey, header: Uint8Array): Uint8Array =>
  new Uint8Array(hkdfSync("sha256", secret, header.subarray(16, 56), "safefile pack 1", 32));
