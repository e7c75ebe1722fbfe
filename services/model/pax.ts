/**
 * Extended headers of the pax format (POSIX.1-2001): records of the form "LENGTH KEY=VALUE\n". They are parsed here
 * because the tar libraries read values as UTF-8 and times as milliseconds, which would change extended attributes and
 * modification times.
 */

import { textOfAcl } from "./attributes/acl.js";
import { modeWithoutAcl } from "./attributes/acl-text.js";
import { isForeignAcl, isTrivialNfs4Acl, NFS4_ACL } from "./attributes/xattrs.js";
import { bytesOfSpelling, hasEscapes, xattrNameOf } from "./paths/spelling.js";

export type PaxRecords = Map<string, Buffer>;

export const BLOCK_BYTES = 512;
/** The pax keywords that GNU tar, bsdtar and star use for extended attributes and ACLs. */
export const XATTR = "SCHILY.xattr.user.";
export const ANY_XATTR = "SCHILY.xattr.";
export const ACCESS_ACL = "SCHILY.acl.access";
export const DEFAULT_ACL = "SCHILY.acl.default";
/** Records with rights that an import does not keep: NFSv4 ACLs, ACLs in the kernel's form, and capabilities. */
export const OTHER_RIGHTS = /^SCHILY\.(acl\.ace$|xattr\.(system\.(posix|nfs4)_acl|security\.capability$))/;
export const SPARSE_MAP = "GNU.sparse.map";
/** The prefix of a `comment` record that holds the content's digest. A custom keyword would make GNU tar warn. */
export const DIGEST = "safefile.sha256:";

const PLAIN_KEY = /^[\w.]*$/;
const NS = 1_000_000_000n;

/** The zeros that fill the last block behind `sizeBytes` bytes. */
export const paddingOf = (sizeBytes: number): number => (BLOCK_BYTES - (sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES;

/** Encodes a record as a latin1 string, one character per byte. A string `value` must be ASCII. */
export function encodeRecord(key: string, value: Uint8Array | string): string {
  const name = PLAIN_KEY.test(key) ? key : latin1Of(bytesOfSpelling(key.replaceAll("%", "%25").replaceAll("=", "%3D")));
  const rest = ` ${name}=${typeof value === "string" ? value : latin1Of(value)}\n`;
  // The length counts its own digits.
  return `${rest.length + String(rest.length + String(rest.length).length).length}${rest}`;
}

const latin1Of = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");

/** Yields each key with its value. At a malformed record, it yields undefined and stops. */
export function* paxRecordsIn(bytes: Buffer): Generator<[key: string, value: Buffer] | undefined> {
  const text = bytes.toString("latin1");
  // Stop at a zero byte, because some programs pad the header with zeros.
  for (let at = 0; at < bytes.length && bytes[at] !== 0; ) {
    const prefix = /^[ \t]*\d+[ \t]+/.exec(text.slice(at, at + 32))?.[0];
    const end = at + Number(prefix);
    const equals = text.indexOf("=", at);
    if (!prefix || equals < 0 || equals >= end || bytes[end - 1] !== 0x0a) return yield undefined;
    const key = text.slice(at + prefix.length, equals);
    yield [PLAIN_KEY.test(key) ? key : decodedKey(Buffer.from(key, "latin1")), bytes.subarray(equals + 1, end - 1)];
    at = end;
  }
}

const decodedKey = (bytes: Buffer): string =>
  (hasEscapes(bytes.toString()) ? xattrNameOf(bytes) : bytes.toString()).replace(/%25|%3D/g, decodeURIComponent);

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

/** The whole names of an entry's extended attributes. */
export const xattrNamesIn = (records: PaxRecords): string[] =>
  [...records.keys()].filter((key) => key.startsWith(ANY_XATTR)).map((key) => key.slice(ANY_XATTR.length));

/** The permission bits for an entry that is unpacked without its ACLs, so that nobody gains a right. */
export function unpackedModeOf(mode: number, records: PaxRecords): number {
  if (records.has("SCHILY.acl.ace")) return mode & 0o700;
  const guards = (name: string): boolean =>
    isForeignAcl(name) && !(name === NFS4_ACL && isTrivialNfs4Acl(records.get(ANY_XATTR + name)!));
  if (xattrNamesIn(records).some(guards)) return mode & 0o700;
  const binary = records.get(`${ANY_XATTR}system.posix_acl_access`);
  return modeWithoutAcl(mode, records.get(ACCESS_ACL)?.toString() ?? (binary ? textOfAcl(binary) : ""));
}
