/**
 * Extended headers of the pax format (POSIX.1-2001): records of the form "LENGTH KEY=VALUE\n". The tar libraries read
 * values as UTF-8 and times as milliseconds, which would change extended attributes and modification times.
 */
export type PaxRecords = Map<string, Buffer>;

export const BLOCK_BYTES = 512;
/** How GNU tar, bsdtar and star name these. */
export const XATTR = "SCHILY.xattr.user.";
export const ACCESS_ACL = "SCHILY.acl.access";
export const DEFAULT_ACL = "SCHILY.acl.default";
/** Begins a `comment` with the digest of the content. GNU tar would warn of a keyword of our own. */
export const DIGEST = "safefile.sha256:";

const NS = 1_000_000_000n;

/** The zeros that fill the last block behind `sizeBytes` bytes. */
export const paddingOf = (sizeBytes: number): number => (BLOCK_BYTES - (sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES;

export function encodeRecord(key: string, value: Uint8Array | string): Buffer {
  const escaped = key.replaceAll("%", "%25").replaceAll("=", "%3D");
  const rest = Buffer.concat([Buffer.from(` ${escaped}=`), Buffer.from(value), Buffer.from("\n")]);
  // The length counts its own digits.
  const length = rest.length + String(rest.length + String(rest.length).length).length;
  return Buffer.concat([Buffer.from(String(length)), rest]);
}

/** Undefined when the bytes are not records. */
export function decodeRecords(bytes: Buffer): PaxRecords | undefined {
  const records: PaxRecords = new Map();
  for (let at = 0; at < bytes.length; ) {
    const [prefix] = /^\d+ /.exec(bytes.toString("latin1", at, at + 12)) ?? [];
    const end = at + Number(prefix);
    const equals = bytes.indexOf("=", at);
    if (!prefix || equals < 0 || equals >= end || bytes[end - 1] !== 0x0a) return undefined;
    const key = bytes.toString("utf8", at + prefix.length, equals).replace(/%25|%3D/g, decodeURIComponent);
    records.set(key, bytes.subarray(equals + 1, end - 1));
    at = end;
  }
  return records;
}

export function encodeTime(timeNs: bigint): string {
  if (timeNs < 0n) return `-${encodeTime(-timeNs)}`;
  return `${timeNs / NS}.${String(timeNs % NS).padStart(9, "0")}`;
}

/** In nanoseconds; undefined when the text is no time. The service sets no time before 1970, so that becomes 0. */
export function decodeTime(text: string): bigint | undefined {
  const [, sign, seconds, fraction = ""] = /^(-?)(\d{1,11})(?:\.(\d*))?$/.exec(text) ?? [];
  if (seconds === undefined) return undefined;
  return sign ? 0n : BigInt(seconds) * NS + BigInt(fraction.padEnd(9, "0").slice(0, 9));
}
