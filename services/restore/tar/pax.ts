import { yieldIfDue } from "../../model/event-loop.js";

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
/** Records with rights that an import does not keep: NFSv4 ACLs, ACLs in the kernel's form, and capabilities. */
export const OTHER_RIGHTS = /^SCHILY\.(acl\.ace$|xattr\.(system\.(posix|nfs4)_acl|security\.capability$))/;
export const SPARSE_MAP = "GNU.sparse.map";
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
export async function decodeRecords(bytes: Buffer): Promise<PaxRecords | undefined> {
  const records: PaxRecords = new Map();
  const regions: string[] = [];
  // Some programs fill the header with zeros.
  for (let at = 0; at < bytes.length && bytes[at] !== 0; ) {
    const [prefix] = /^[ \t]*\d+[ \t]+/.exec(bytes.toString("latin1", at, at + 32)) ?? [];
    const end = at + Number(prefix);
    const equals = bytes.indexOf("=", at);
    if (!prefix || equals < 0 || equals >= end || bytes[end - 1] !== 0x0a) return undefined;
    const key = bytes.toString("utf8", at + prefix.length, equals).replace(/%25|%3D/g, decodeURIComponent);
    records.set(key, bytes.subarray(equals + 1, end - 1));
    // Version 0.0 of the sparse format repeats these two, which later versions join to one.
    if (key === "GNU.sparse.offset" || key === "GNU.sparse.numbytes") regions.push(String(records.get(key)));
    at = end;
    await yieldIfDue();
  }
  if (regions.length > 0) records.set(SPARSE_MAP, Buffer.from(regions.join()));
  return records;
}

export function encodeTime(timeNs: bigint): string {
  if (timeNs < 0n) return `-${encodeTime(-timeNs)}`;
  return `${timeNs / NS}.${String(timeNs % NS).padStart(9, "0")}`;
}

/** In nanoseconds; undefined when the text is no time. */
export function decodeTime(text: string): bigint | undefined {
  const [, sign, seconds, fraction = ""] = /^(-?)(\d{1,18})(?:\.(\d*))?$/.exec(text) ?? [];
  if (seconds === undefined) return undefined;
  return (sign ? -1n : 1n) * (BigInt(seconds) * NS + BigInt(fraction.padEnd(9, "0").slice(0, 9)));
}
