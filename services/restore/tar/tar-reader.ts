import type { Header } from "tar";
import { forEachInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { isForeignAcl } from "../../model/attributes/xattrs.js";
import { ByteReader } from "../../model/byte-reader.js";
import { spelled } from "../../model/paths/spelling.js";
import {
  ACCESS_ACL,
  BLOCK_BYTES,
  DEFAULT_ACL,
  DIGEST,
  decodeTime,
  OTHER_RIGHTS,
  type PaxRecords,
  paddingOf,
  paxRecordsIn,
  SPARSE_MAP,
  unpackedModeOf,
  XATTR,
  xattrNamesIn,
} from "../../model/pax.js";
import type { TarEntry } from "./entry.js";
import { ArchiveInvalidError } from "./errors.js";
import { headerOf } from "./header.js";
import { isSparse, readSparseMap, withHoles } from "./sparse.js";

/** The limit for all extended headers of one entry, and separately for the global headers of an archive. */
const EXTENDED_BYTES_MAX = 1024 * 1024;
/**
 * The uid or gid -1, as an unsigned number. It means "no particular owner", since chown(2) ignores it. It is the
 * largest id that this reader accepts, and is read as 0.
 */
const NO_ID = 2 ** 32 - 1;
/** Tar's default record size, in multiples of which it writes. */
const RECORD_BYTES = 20 * BLOCK_BYTES;
const SPELLED_BYTES_MAX = 16 * 1024;
/** The number of pax records after which the reader may yield to the event loop. */
const SLICE_RECORDS = 16;
const SHOWN_LENGTH_MAX = 200;
/** Where a header has its type flag. */
const TYPE_AT = 156;
/** Where a header has the target of a link. */
const LINK_AT = 157;
const LINK_END = 257;
const NAME_END = 100;
/** The ustar magic, which follows the link target. Only a header with it has a prefix field for long names. */
const USTAR = "ustar\x0000";
const PREFIX_AT = 345;
const PREFIX_END = 500;
const DIRECTORY_FLAG = "5".charCodeAt(0);
/**
 * Maps a header's type flag to the kind of entry. GNU tar uses `D` for a directory in an incremental archive, and `S`
 * for a sparse file.
 */
const KINDS = {
  0: "file",
  7: "file",
  S: "file",
  5: "directory",
  D: "directory",
  1: "hard link",
  2: "symlink",
} as const;
/** Maps the type flags of GNU tar's long-name entries to the equivalent pax keys. */
const LONG_NAMES: Readonly<Record<string, string>> = { L: "path", K: "linkpath" };
const DIGEST_COMMENT = new RegExp(`^${DIGEST}([0-9a-f]{64})$`);

/** An entry as the archive has it. Its paths are converted to text by `spelled`, but not validated. */
export interface ReadEntry extends Omit<TarEntry, "type"> {
  readonly type: (typeof KINDS)[keyof typeof KINDS] | "special file";
  readonly linkPath: string;
  /** Whether it has an ACL or capabilities. */
  readonly hasOtherRights: boolean;
  /** Whether it is a directory with the sticky bit. */
  readonly isSticky: boolean;
  /** Whether it has other special bits, or extended attributes outside of the namespace `user`. */
  readonly hasOtherAttributes: boolean;
  /** How many bytes of its content are holes, which the archive does not hold. */
  readonly holeBytes: number;
  /**
   * The entry's bytes, readable only until the next entry is requested. Throws if the archive is truncated within them.
   */
  readonly content: AsyncIterable<Uint8Array>;
}

/** A name from an archive, as messages show it. */
export const quoted = (name: string): string =>
  `"${name
    .slice(0, SHOWN_LENGTH_MAX)
    .toWellFormed()
    .replace(/\p{Cc}/gu, "?")}${name.length > SHOWN_LENGTH_MAX ? "..." : ""}"`;

/**
 * Reads an archive in the v7, ustar, GNU or pax format, as GNU tar would unpack it. If the end mark (two zero blocks)
 * is missing, it calls `onOpenEnd`. Tar accepts such an archive silently, but it may be truncated between two entries.
 */
export async function* readTar(
  chunks: AsyncIterator<Uint8Array>,
  onOpenEnd: (sizeBytes: number) => void,
): AsyncGenerator<ReadEntry> {
  const reader = new ByteReader(chunks);
  const global = { records: new Map() as PaxRecords, sizeBytes: 0 };
  let own = { records: new Map() as PaxRecords, sizeBytes: 0 };
  let header = await nextHeader(reader);
  for (; typeof header === "object"; header = await nextHeader(reader)) {
    const { typeKey, size = 0 } = header;
    if (/^[xXgLK]$/.test(typeKey)) {
      const extended = typeKey === "g" ? global : own;
      extended.sizeBytes += size;
      if (extended.sizeBytes > EXTENDED_BYTES_MAX) throw damaged(reader, "extended headers have over 1 MiB");
      await forEachInSlices(await readRecords(reader, typeKey, size), ([key, value]) =>
        extended.records.set(key, value),
      );
      continue;
    }
    // Of the global records, only these mean something for a file.
    for (const key of ["mtime", "uid", "gid"]) {
      const value = own.records.get(key) ?? global.records.get(key);
      if (value) own.records.set(key, value);
    }
    const { records } = own;
    own = { records: new Map(), sizeBytes: 0 };
    // `V` is the label of the archive.
    if (typeKey === "V") await skipTo(reader, reader.position + size + paddingOf(size));
    else yield* readEntry(reader, header, records);
  }
  if (header === "open end" && own.sizeBytes > 0) throw cutOff(reader);
  if (own.sizeBytes > 0) throw damaged(reader, "an extended header has no entry");
  if (header === "open end") onOpenEnd(reader.position);
  else await readBehindEnd(reader);
}

/** Yields one entry, and reads on to its end. */
async function* readEntry(reader: ByteReader, header: Header, records: PaxRecords): AsyncGenerator<ReadEntry> {
  const entry = entryOf(header, records, reader);
  const storedBytes = entry.sizeBytes;
  if (entry.type !== "file" || !isSparse(header.typeKey, records)) {
    const end = reader.position + storedBytes;
    yield { ...entry, holeBytes: 0, content: upTo(reader, end) };
    return await skipTo(reader, end + paddingOf(storedBytes));
  }
  const block = header.typeKey === "S" ? Buffer.from(header.block as Uint8Array) : undefined;
  const map = await readSparseMap(reader, block, records, storedBytes);
  if (!map) throw damaged(reader, `the map of the sparse file ${quoted(entry.path)} is not valid`);
  const dataBytes = storedBytes - map.mapBytes;
  const end = reader.position + dataBytes;
  const content = withHoles(map, (sizeBytes) => upTo(reader, reader.position + sizeBytes));
  yield { ...entry, sizeBytes: map.sizeBytes, holeBytes: map.sizeBytes - dataBytes, content };
  await skipTo(reader, end + paddingOf(storedBytes));
}

/**
 * Consumes the input after the first zero block of the end mark. POSIX allows garbage after the second zero block, so
 * that is ignored. But a second, concatenated archive is an error, since the import would silently omit its files.
 */
async function readBehindEnd(reader: ByteReader): Promise<void> {
  let zeroBytes = BLOCK_BYTES;
  for await (const piece of reader.pieces()) {
    const at = isZero(piece) ? piece.length : piece.findIndex((byte) => byte !== 0);
    zeroBytes += at;
    if (at === piece.length) continue;
    reader.unread(piece.subarray(at));
    break;
  }
  const rest = await reader.read(RECORD_BYTES);
  if (rest.length === 0) return;
  const isLonger = rest.length === RECORD_BYTES;
  const isArchive = headerOf(rest) !== undefined && (isLonger || isZero(rest.subarray(-2 * BLOCK_BYTES)));
  if (zeroBytes < 2 * BLOCK_BYTES || isArchive)
    throw new ArchiveInvalidError(
      "goes on behind its end mark, so it is damaged, or several joined",
      "import one sound archive at a time",
    );
  for await (const _ of reader.pieces());
}

const isZero = (bytes: Uint8Array): boolean => Buffer.alloc(bytes.length).equals(bytes);
const upToZero = (bytes: Buffer): Buffer => (bytes.includes(0) ? bytes.subarray(0, bytes.indexOf(0)) : bytes);
const cutOff = ({ position }: ByteReader) => new ArchiveInvalidError(`is cut off after ${position} bytes`);
const damaged = ({ position }: ByteReader, problem: string) =>
  new ArchiveInvalidError(`is damaged before byte ${position}: ${problem}`);

async function* upTo(reader: ByteReader, end: number): AsyncGenerator<Uint8Array> {
  yield* reader.pieces(end - reader.position);
  if (reader.position < end) throw cutOff(reader);
}

async function skipTo(reader: ByteReader, end: number): Promise<void> {
  await reader.skip(Math.max(0, end - reader.position));
  if (reader.position < end) throw cutOff(reader);
}

async function nextHeader(reader: ByteReader): Promise<Header | "end mark" | "open end"> {
  await yieldIfDue();
  const isFirst = reader.position === 0;
  const block = await reader.read(BLOCK_BYTES);
  const header = headerOf(block);
  const isWhole = block.length === BLOCK_BYTES;
  if (header) return header;
  if (isWhole && isZero(block)) return "end mark";
  if (!isFirst && block.length === 0) return "open end";
  if (!isFirst) throw isWhole ? damaged(reader, "a header is not valid") : cutOff(reader);
  throw new ArchiveInvalidError(block.length === 0 ? "is empty" : "is not in the tar format", "send a tar archive");
}

async function readRecords(reader: ByteReader, typeKey: string, sizeBytes: number): Promise<PaxRecords> {
  const padded = await reader.read(sizeBytes + paddingOf(sizeBytes));
  if (padded.length < sizeBytes) throw cutOff(reader);
  const bytes = padded.subarray(0, sizeBytes);
  const key = LONG_NAMES[typeKey];
  const records = key ? new Map([[key, upToZero(bytes)]]) : await decodeRecords(bytes);
  if (!records) throw damaged(reader, "an extended header is not valid");
  return records;
}

/** Parses the records of a pax extended header; undefined if they are malformed. */
async function decodeRecords(bytes: Buffer): Promise<PaxRecords | undefined> {
  const records: PaxRecords = new Map();
  const regions: string[] = [];
  let count = 0;
  for (const record of paxRecordsIn(bytes)) {
    if (!record) return undefined;
    const [key, value] = record;
    records.set(key, value);
    // Sparse format 0.0 repeats these two keys for each region. Collect them into the single map record of later
    // versions.
    if (key === "GNU.sparse.offset" || key === "GNU.sparse.numbytes") regions.push(String(value));
    if (++count % SLICE_RECORDS === 0) await yieldIfDue();
  }
  if (regions.length > 0) records.set(SPARSE_MAP, Buffer.from(regions.join()));
  return records;
}

function entryOf(header: Header, records: PaxRecords, reader: ByteReader): Omit<ReadEntry, "content" | "holeBytes"> {
  const text = (key: string): string | undefined => records.get(key)?.toString() || undefined;
  const long = [records.get("GNU.sparse.name"), records.get("path")].find((name) => name?.length);
  const path = spelledUpToLimit(long ?? shortNameOf(header));
  const invalid = (key: string): never => {
    throw damaged(reader, `the ${key} of ${quoted(path)} is not valid`);
  };
  const number = (key: "size" | "uid" | "gid", max: number): number => {
    const digits = text(key) ?? String(header[key] ?? 0);
    return /^\d+$/.test(digits) && Number(digits) <= max ? Number(digits) : invalid(key);
  };
  const id = (key: "uid" | "gid"): number => number(key, NO_ID) % NO_ID;
  const kind = KINDS[header.typeKey as keyof typeof KINDS] ?? "special file";
  // Old programs mark a directory only by a trailing slash, so the library reports such a header as a directory. But a
  // long file name that was truncated for the header may end in a slash, too. So decide by the full path.
  const isTruncatedName = header.typeKey === "5" && header.block?.[TYPE_AT] !== DIRECTORY_FLAG && !path.endsWith("/");
  const type = isTruncatedName ? "file" : kind === "file" && path.endsWith("/") ? "directory" : kind;
  // As in GNU tar, no data follows the header of a directory, link or device, whatever its size field says. Data does
  // follow a file, and any type outside 0 to 7. For example, type `D` is followed by the names in the directory.
  const hasContent = type === "file" || !/^[0-7]$/.test(header.typeKey);
  const [, digest] = DIGEST_COMMENT.exec(text("comment") ?? "") ?? [];
  const xattrs = [...records].flatMap(([key, value]) =>
    key.startsWith(XATTR) ? [[key.slice(XATTR.length), value] as const] : [],
  );
  const acl = text(ACCESS_ACL) ?? "";
  return {
    path,
    type,
    linkPath: type === "hard link" ? spelledUpToLimit(linkOf(header, records)) : "",
    link: type === "symlink" ? linkOf(header, records) : undefined,
    sizeBytes: hasContent ? number("size", Number.MAX_SAFE_INTEGER) : 0,
    mode: unpackedModeOf(header.mode ?? invalid("mode"), records),
    owner: { uid: id("uid"), gid: id("gid") },
    mtimeNs: decodeTime(text("mtime") ?? String(Number(header.mtime ?? 0) / 1000)) ?? invalid("time"),
    xattrs: Object.fromEntries(xattrs),
    sha256: digest === undefined ? undefined : Buffer.from(digest, "hex"),
    isSticky: type === "directory" && ((header.mode ?? 0) & 0o1000) !== 0,
    hasOtherAttributes:
      ((header.mode ?? 0) & (type === "directory" ? 0o6000 : 0o7000)) !== 0 ||
      records.has("RHT.security.selinux") ||
      xattrNamesIn(records).some((name) => !name.startsWith("user.")),
    hasOtherRights:
      xattrNamesIn(records).some(isForeignAcl) ||
      /\b(mask:|(user|group):[^:])/.test(acl) ||
      text(DEFAULT_ACL) !== undefined ||
      [...records.keys()].some((key) => OTHER_RIGHTS.test(key)),
  };
}

/**
 * Converts a name to text with `spelled`, which escapes bytes that are not UTF-8. That would be too slow for a name
 * above SPELLED_BYTES_MAX. In such a name, invalid bytes are replaced by NUL instead, so that validation rejects the
 * path later.
 */
const spelledUpToLimit = (path: Uint8Array): string =>
  path.length > SPELLED_BYTES_MAX ? Buffer.from(path).toString().replaceAll("\ufffd", "\0") : spelled(path);

/**
 * The raw bytes of the name in the header block. The library's own field is decoded as UTF-8, which loses invalid
 * bytes.
 */
function shortNameOf({ block }: Header): Uint8Array {
  const bytes = Buffer.from(block ?? []);
  const name = upToZero(bytes.subarray(0, NAME_END));
  if (bytes.toString("latin1", LINK_END, LINK_END + USTAR.length) !== USTAR) return name;
  const prefix = upToZero(bytes.subarray(PREFIX_AT, PREFIX_END));
  return prefix.length > 0 ? Buffer.concat([prefix, Buffer.from("/"), name]) : name;
}

/** The target of a link, as raw bytes. */
function linkOf({ block }: Header, records: PaxRecords): Uint8Array {
  const long = records.get("linkpath");
  return long?.length ? long : upToZero(Buffer.from(block?.subarray(LINK_AT, LINK_END) ?? []));
}
