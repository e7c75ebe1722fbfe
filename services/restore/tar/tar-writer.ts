import { isUtf8 } from "node:buffer";
import { Header } from "tar";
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
import type { TarEntry } from "./entry.js";

const CHUNK_BYTES = 256 * 1024;
/** Two blocks of zeros end an archive. */
export const END_BYTES = 2 * BLOCK_BYTES;
/** The latest mtime that fits the 11 octal digits of a header. */
const HEADER_MS_MAX = (8 ** 11 - 1) * 1000;
const ZEROS = Buffer.alloc(END_BYTES);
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
  readonly read?: () => AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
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
  const held: Uint8Array[] = [];
  let heldBytes = 0;
  const hold = (bytes: Uint8Array): void => {
    held.push(bytes);
    heldBytes += bytes.length;
  };
  function* pass(data: Uint8Array): Generator<Uint8Array> {
    let rest = data;
    while (rest.length > 0 && heldBytes + rest.length > CHUNK_BYTES) {
      const taken = Math.max(0, CHUNK_BYTES - heldBytes);
      yield Buffer.concat([...held.splice(0), rest.subarray(0, taken)]);
      heldBytes = 0;
      rest = rest.subarray(taken);
    }
    hold(rest);
  }
  for await (const entries of batches)
    for (const entry of entries) {
      const { type, mode, specialBits = 0, owner, sizeBytes, mtimeNs } = entry;
      const records = Buffer.from(recordsOf(entry), "latin1");
      // Clamp the mtime to the range of the header field. The pax records have the exact time.
      const mtime = new Date(Math.min(Math.max(0, Number(mtimeNs / 1_000_000n)), HEADER_MS_MAX));
      // The library's constructor copies its argument field by field, which takes longer than the encoding.
      const header = Object.assign(new Header(), { mode: mode | specialBits, uid: owner.uid, gid: owner.gid, mtime });
      hold(blockOf(Object.assign(header, { path: "PaxHeader", type: "ExtendedHeader", size: records.length })));
      for (const chunk of pass(records)) yield chunk;
      hold(ZEROS.subarray(0, paddingOf(records.length)));
      // The plain header gets an ASCII fallback name, for programs that ignore pax records.
      const path = ascii(nameOf(entry));
      const link = linkOf(entry);
      const linkpath = link ? ascii(Buffer.from(link).toString("latin1")) : "";
      hold(
        blockOf(
          Object.assign(header, { path, linkpath, type: entry.hardLinkOf ? "Link" : TYPES[type], size: sizeBytes }),
        ),
      );
      for await (const data of entry.read?.() ?? []) for (const chunk of pass(data)) yield chunk;
      hold(ZEROS.subarray(0, paddingOf(sizeBytes)));
    }
  yield Buffer.concat([...held, ZEROS]);
}

const nameOf = ({ path, type }: TarEntry): string => (type === "directory" ? `${path}/` : path);
const linkOf = ({ link, hardLinkOf }: WrittenEntry) => (hardLinkOf ? bytesOfSpelling(hardLinkOf) : link);
const ascii = (name: string): string => name.replace(/[^ -~]/g, "_");

function blockOf(header: Header): Uint8Array {
  const block = Buffer.allocUnsafe(BLOCK_BYTES).fill(0);
  header.encode(block);
  return block;
}

/** The pax records of an entry, as a Latin-1 string with one character per byte. */
function recordsOf(entry: WrittenEntry): string {
  const { mtimeNs, sizeBytes: size, owner, sha256, xattrs, systemXattrs = NO_XATTRS, acl, defaultAcl } = entry;
  const path = bytesOfSpelling(nameOf(entry));
  const link = linkOf(entry);
  const records = [
    // Without this record, bsdtar fails for a name that is not UTF-8. GNU tar warns about it, but extracts correctly.
    ...(isUtf8(path) && (!link || !entry.hardLinkOf || isUtf8(link)) ? [] : [encodeRecord("hdrcharset", "BINARY")]),
    encodeRecord("path", path),
    encodeRecord("mtime", encodeTime(mtimeNs)),
    encodeRecord("size", String(size)),
    encodeRecord("uid", String(owner.uid)),
    encodeRecord("gid", String(owner.gid)),
  ];
  if (link) records.push(encodeRecord("linkpath", link));
  if (sha256) records.push(encodeRecord("comment", DIGEST + Buffer.from(sha256).toString("hex")));
  if (acl && hasEntries(acl)) records.push(encodeRecord(ACCESS_ACL, textOfAcl(acl)));
  if (defaultAcl && hasEntries(defaultAcl)) records.push(encodeRecord(DEFAULT_ACL, textOfAcl(defaultAcl)));
  for (const name of Object.keys(xattrs).sort()) records.push(encodeRecord(XATTR + name, xattrs[name] as Uint8Array));
  for (const name of Object.keys(systemXattrs).sort())
    records.push(encodeRecord(ANY_XATTR + name, systemXattrs[name]!));
  return records.join("");
}
