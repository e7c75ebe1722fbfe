import { Header } from "tar";
import { shownName } from "../../model/entry-name.js";
import { ByteReader } from "./byte-reader.js";
import type { TarEntry } from "./entry.js";
import { ArchiveInvalidError } from "./errors.js";
import {
  ACCESS_ACL,
  BLOCK_BYTES,
  DEFAULT_ACL,
  DIGEST,
  decodeRecords,
  decodeTime,
  type PaxRecords,
  paddingOf,
  XATTR,
} from "./pax.js";

/** The extended headers of one entry together; and the global ones of an archive. */
const EXTENDED_BYTES_MAX = 1024 * 1024;
const ID_MAX = 2 ** 32 - 2;
const SHOWN_LENGTH_MAX = 200;
/** Where a header has its type flag. */
const TYPE_AT = 156;
const DIRECTORY_FLAG = "5".charCodeAt(0);
/** By the header's type flag. `D` is a directory in an incremental archive of GNU tar. */
const KINDS = { 0: "file", 7: "file", 5: "directory", D: "directory", 1: "hard link", 2: "symbolic link" } as const;
/** GNU tar's own entries for long names, and the records that say the same. */
const LONG_NAMES: Readonly<Record<string, string>> = { L: "path", K: "linkpath" };
const DIGEST_COMMENT = new RegExp(`^${DIGEST}([0-9a-f]{64})$`);

/** An entry as the archive has it. Its path is not checked. */
export interface ReadEntry extends Omit<TarEntry, "type"> {
  readonly type: (typeof KINDS)[keyof typeof KINDS] | "special file";
  readonly linkPath: string;
  readonly hasAcl: boolean;
  /** Valid until the next entry is asked for. Throws when the archive ends in it. */
  readonly content: AsyncIterable<Uint8Array>;
}

/** A name from an archive, as messages show it. */
export const quoted = (name: string): string =>
  `"${shownName(Buffer.from(name.slice(0, SHOWN_LENGTH_MAX)))}${name.length > SHOWN_LENGTH_MAX ? "..." : ""}"`;

/**
 * Reads an archive in the v7, ustar, GNU or pax format. Unlike the tar libraries' own readers, it refuses one without its
 * end mark, which is the only sign that no entry is missing.
 */
export async function* readTar(chunks: AsyncIterator<Uint8Array>): AsyncGenerator<ReadEntry> {
  const reader = new ByteReader(chunks);
  const global = { records: new Map() as PaxRecords, sizeBytes: 0 };
  let own = { records: new Map() as PaxRecords, sizeBytes: 0 };
  for (let header = await nextHeader(reader); header; header = await nextHeader(reader)) {
    const { typeKey, size = 0 } = header;
    if (/^[xXgLK]$/.test(typeKey)) {
      const extended = typeKey === "g" ? global : own;
      extended.sizeBytes += size;
      if (extended.sizeBytes > EXTENDED_BYTES_MAX) throw damaged(reader, "extended headers have over 1 MiB");
      for (const [key, value] of await readRecords(reader, typeKey, size)) extended.records.set(key, value);
      continue;
    }
    // Of the global records, only these mean something for a file.
    for (const key of ["mtime", "uid", "gid"]) {
      const value = own.records.get(key) ?? global.records.get(key);
      if (value) own.records.set(key, value);
    }
    const entry = entryOf(header, own.records, reader);
    own = { records: new Map(), sizeBytes: 0 };
    const end = reader.position + entry.sizeBytes;
    // `V` is the label of the archive.
    if (typeKey !== "V") yield { ...entry, content: upTo(reader, end) };
    for await (const _ of upTo(reader, end + paddingOf(entry.sizeBytes)));
  }
  if (own.sizeBytes > 0) throw damaged(reader, "an extended header has no entry");
  for await (const piece of reader.pieces())
    if (!isZero(piece))
      throw new ArchiveInvalidError(
        "goes on behind its end mark, so it is damaged, or several joined",
        "import one sound archive at a time",
      );
}

const isZero = (bytes: Uint8Array): boolean => Buffer.alloc(bytes.length).equals(bytes);
const cutOff = ({ position }: ByteReader) => new ArchiveInvalidError(`is cut off after ${position} bytes`);
const damaged = ({ position }: ByteReader, problem: string) =>
  new ArchiveInvalidError(`is damaged before byte ${position}: ${problem}`);

async function* upTo(reader: ByteReader, end: number): AsyncGenerator<Uint8Array> {
  yield* reader.pieces(end - reader.position);
  if (reader.position < end) throw cutOff(reader);
}

/** Undefined at the end mark. */
async function nextHeader(reader: ByteReader): Promise<Header | undefined> {
  const isFirst = reader.position === 0;
  const block = await reader.read(BLOCK_BYTES);
  const header = block.length === BLOCK_BYTES ? new Header(block) : undefined;
  if (header?.cksumValid && header.size !== undefined) return Object.assign(header, { block });
  if (header && isZero(block)) return undefined;
  if (!isFirst) throw header ? damaged(reader, "a header is not valid") : cutOff(reader);
  throw new ArchiveInvalidError(block.length === 0 ? "is empty" : "is not in the tar format", "send a tar archive");
}

async function readRecords(reader: ByteReader, typeKey: string, sizeBytes: number): Promise<PaxRecords> {
  const padded = await reader.read(sizeBytes + paddingOf(sizeBytes));
  if (padded.length < sizeBytes) throw cutOff(reader);
  const bytes = padded.subarray(0, sizeBytes);
  const key = LONG_NAMES[typeKey];
  const records = key ? new Map([[key, bytes.at(-1) === 0 ? bytes.subarray(0, -1) : bytes]]) : decodeRecords(bytes);
  if (!records) throw damaged(reader, "an extended header is not valid");
  return records;
}

function entryOf(header: Header, records: PaxRecords, reader: ByteReader): Omit<ReadEntry, "content"> {
  const text = (key: string): string | undefined => records.get(key)?.toString() || undefined;
  const path = text("GNU.sparse.name") ?? text("path") ?? header.path ?? "";
  const invalid = (key: string): never => {
    throw damaged(reader, `the ${key} of ${quoted(path)} is not valid`);
  };
  const number = (key: "size" | "uid" | "gid", max: number): number => {
    const digits = text(key) ?? String(header[key] ?? 0);
    return /^\d+$/.test(digits) && Number(digits) <= max ? Number(digits) : invalid(key);
  };
  const keys = [...records.keys()];
  if (header.typeKey === "S" || keys.some((key) => key.startsWith("GNU.sparse.")))
    throw new ArchiveInvalidError(
      `stores ${quoted(path)} as a sparse file`,
      "make it without --sparse, or with bsdtar's --no-read-sparse",
    );
  const kind = KINDS[header.typeKey as keyof typeof KINDS] ?? "special file";
  // Old programs mark a directory by a slash alone. A long name that was cut for the header may end in one, too.
  const isCutName = header.typeKey === "5" && header.block?.[TYPE_AT] !== DIRECTORY_FLAG && !path.endsWith("/");
  const type = isCutName ? "file" : kind;
  const [, digest] = DIGEST_COMMENT.exec(text("comment") ?? "") ?? [];
  const xattrs = [...records].flatMap(([key, value]) =>
    key.startsWith(XATTR) ? [[key.slice(XATTR.length), value] as const] : [],
  );
  const acl = text(ACCESS_ACL) ?? "";
  return {
    path,
    type,
    linkPath: text("linkpath") ?? header.linkpath ?? "",
    sizeBytes: type === "directory" ? (header.size ?? 0) : number("size", Number.MAX_SAFE_INTEGER),
    mode: withoutMask((header.mode ?? invalid("mode")) & 0o777, acl),
    owner: { uid: number("uid", ID_MAX), gid: number("gid", ID_MAX) },
    mtimeNs: decodeTime(text("mtime") ?? String(Number(header.mtime ?? 0) / 1000)) ?? invalid("time"),
    xattrs: Object.fromEntries(xattrs),
    sha256: digest === undefined ? undefined : Buffer.from(digest, "hex"),
    hasAcl: acl.includes("mask:") || text(DEFAULT_ACL) !== undefined,
  };
}

/** With an ACL, the mode's group bits are its mask. Without that ACL, the group must get no more than it had. */
function withoutMask(mode: number, acl: string): number {
  const [, letters = "rwx"] = /\bgroup::([rwx-]{3})/.exec(acl) ?? [];
  return [...letters].reduce((bits, letter, at) => (letter === "-" ? bits & ~(0o40 >> at) : bits), mode);
}
