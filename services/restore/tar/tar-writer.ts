import { isUtf8 } from "node:buffer";
import { Header } from "tar";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { hasEntries, textOfAcl } from "../../model/attributes/acl.js";
import type { PartialMetadata } from "../../model/attributes/file-metadata.js";
import { NO_XATTRS } from "../../model/attributes/xattrs.js";
import { bytesOfSpelling } from "../../model/paths/spelling.js";
import {
  ACCESS_ACL,
  ANY_XATTR,
  BLOCK_BYTES,
  DEFAULT_ACL,
  DIGEST,
  encodeRecord,
  encodeTime,
  paddingOf,
  XATTR,
} from "../../model/pax.js";
import { spend } from "../../model/spent-buffers.js";
import type { TarEntry } from "./entry.js";

const CHUNK_BYTES = 256 * 1024;
/** Two blocks of zeros end an archive. */
export const END_BYTES = 2 * BLOCK_BYTES;
/** The latest mtime that fits the 11 octal digits of a header. */
const HEADER_MS_MAX = (8 ** 11 - 1) * 1000;
/** A full chunk may still get two paddings, a header, and then the next header or the end. */
const SPARE_BYTES = 3 * BLOCK_BYTES + END_BYTES;
const TYPES = { file: "File", directory: "Directory", symlink: "SymbolicLink" } as const;

export interface WrittenEntry extends TarEntry, Omit<PartialMetadata, keyof TarEntry> {
  /** For a hard link, which has no content: the path of the earlier entry that it links to. */
  readonly hardLinkOf?: string | undefined;
  /** A directory's default ACL, in the kernel's binary xattr format. */
  readonly defaultAcl?: Uint8Array | undefined;
  /**
   * Yields the content, exactly `sizeBytes` bytes. It may still throw after the last byte, for example for a wrong
   * digest.
   */
  readonly read?: (() => AsyncIterable<Uint8Array> | readonly Uint8Array[]) | undefined;
}

/** How many bytes the entry takes in an archive. */
export function archivedBytesOf(entry: WrittenEntry): number {
  const padded = (sizeBytes: number): number => sizeBytes + paddingOf(sizeBytes);
  return 2 * BLOCK_BYTES + padded(recordsOf(entry).length) + padded(entry.sizeBytes);
}

/**
 * Writes an archive in the pax format, as a stream of chunks.
 *
 * If the stream breaks off, the receiver must notice. But GNU tar accepts an archive that stops between two entries. So
 * every chunk but the last ends inside a content or an extended header, where all tar programs report truncation.
 *
 * As a result, the end of a content is sent only after `entry.read` has finished, which is when it checks the digest.
 * So a corrupt file never arrives complete (I9).
 */
export async function* writeTar(batches: AsyncIterable<readonly WrittenEntry[]>): AsyncGenerator<Uint8Array> {
  let chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES + SPARE_BYTES);
  let end = 0;
  const header = new Header();
  /** Appends zeros, and returns where they begin. */
  const zeros = (sizeBytes: number): number => {
    chunk.fill(0, end, end + sizeBytes);
    end += sizeBytes;
    return end - sizeBytes;
  };
  /** Appends `data`, and returns the chunks that it has filled. At least its last byte stays behind. */
  const append = (data: Uint8Array): Uint8Array[] => {
    const full: Uint8Array[] = [];
    for (let at = 0; at < data.length; ) {
      if (end >= CHUNK_BYTES) {
        full.push(chunk.subarray(0, end));
        spend(end);
        [chunk, end] = [Buffer.allocUnsafeSlow(chunk.length), 0];
      }
      const taken = Math.min(data.length - at, CHUNK_BYTES - end);
      chunk.set(taken === data.length ? data : data.subarray(at, at + taken), end);
      end += taken;
      at += taken;
    }
    return full;
  };
  for await (const entries of batches)
    for (const entry of entries) {
      const { type, mode, specialBits = 0, owner, sizeBytes, mtimeNs } = entry;
      const records = Buffer.from(recordsOf(entry), "latin1");
      header.mode = mode | specialBits;
      header.uid = owner.uid;
      header.gid = owner.gid;
      // Clamp the mtime to the range of the header field. The pax records have the exact time.
      header.mtime = new Date(Math.min(Math.max(0, Number(mtimeNs / 1_000_000n)), HEADER_MS_MAX));
      encode(header, "ExtendedHeader", "PaxHeader", "", records.length, chunk, zeros(BLOCK_BYTES));
      for (const full of append(records)) yield full;
      zeros(paddingOf(records.length));
      // The plain header gets an ASCII fallback name, for programs that ignore pax records.
      const link = linkOf(entry);
      const linkpath = link ? ascii(Buffer.from(link).toString("latin1")) : "";
      const kind = entry.hardLinkOf ? "Link" : TYPES[type];
      encode(header, kind, ascii(nameOf(entry)), linkpath, sizeBytes, chunk, zeros(BLOCK_BYTES));
      const content = entry.read?.() ?? [];
      if (Symbol.asyncIterator in content)
        for await (const data of content) for (const full of append(data)) yield full;
      else for (const data of content) for (const full of append(data)) yield full;
      zeros(paddingOf(sizeBytes));
      await yieldIfDue();
    }
  zeros(END_BYTES);
  yield chunk.subarray(0, end);
}

const nameOf = ({ path, type }: TarEntry): string => (type === "directory" ? `${path}/` : path);
const linkOf = ({ link, hardLinkOf }: WrittenEntry) => (hardLinkOf ? bytesOfSpelling(hardLinkOf) : link);
const ascii = (name: string): string => name.replace(/[^ -~]/g, "_");

function encode(
  header: Header,
  type: Header["type"],
  path: string,
  link: string,
  size: number,
  into: Buffer,
  at: number,
) {
  header.type = type;
  header.path = path;
  header.linkpath = link;
  header.size = size;
  header.encode(into, at);
}

/** The pax records of an entry, as a Latin-1 string with one character per byte. */
function recordsOf(entry: WrittenEntry): string {
  const { mtimeNs, sizeBytes: size, owner, sha256, xattrs, systemXattrs = NO_XATTRS, acl, defaultAcl } = entry;
  const name = nameOf(entry);
  const path = ascii(name) === name ? name : bytesOfSpelling(name);
  const link = linkOf(entry);
  const records = [
    encodeRecord("path", path),
    encodeRecord("mtime", encodeTime(mtimeNs)),
    encodeRecord("size", String(size)),
    encodeRecord("uid", String(owner.uid)),
    encodeRecord("gid", String(owner.gid)),
  ];
  // Without this record, bsdtar fails for a name that is not UTF-8. GNU tar warns about it, but extracts correctly.
  if ((typeof path !== "string" && !isUtf8(path)) || (link && entry.hardLinkOf && !isUtf8(link)))
    records.unshift(encodeRecord("hdrcharset", "BINARY"));
  if (link) records.push(encodeRecord("linkpath", link));
  if (sha256) records.push(encodeRecord("comment", DIGEST + Buffer.from(sha256).toString("hex")));
  if (acl && hasEntries(acl)) records.push(encodeRecord(ACCESS_ACL, textOfAcl(acl)));
  if (defaultAcl && hasEntries(defaultAcl)) records.push(encodeRecord(DEFAULT_ACL, textOfAcl(defaultAcl)));
  for (const name of Object.keys(xattrs).sort()) records.push(encodeRecord(XATTR + name, xattrs[name] as Uint8Array));
  for (const name of Object.keys(systemXattrs).sort())
    records.push(encodeRecord(ANY_XATTR + name, systemXattrs[name]!));
  return records.join("");
}
