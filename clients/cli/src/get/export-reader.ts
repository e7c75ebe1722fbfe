import { isLabel, SELINUX, selinuxTypeOf } from "#services/model/attributes/xattrs.js";
import { spelled } from "#services/model/paths/spelling.js";
import {
  ACCESS_ACL,
  ANY_XATTR,
  BLOCK_BYTES,
  DEFAULT_ACL,
  DIGEST,
  decodeTime,
  paddingOf,
  paxRecordsIn,
  unpackedModeOf,
  xattrNamesIn,
} from "#services/model/pax.js";
import type { Entry } from "./entry.js";

/** Offsets of the mode, size and type fields in a tar header. */
const MODE_AT = 100;
const SIZE_AT = 124;
const TYPE_AT = 156;
const TYPES: Readonly<Record<string, Entry["type"]>> = { 0: "file", 1: "file", 2: "symlink", 5: "directory" };
/** The maximum size of a pax extended header, as in the replica's own tar reader. */
const RECORDS_BYTES_MAX = 1024 * 1024;

export interface ExportedEntry extends Entry {
  /**
   * The SHA-256 of the content, in hexadecimal. Undefined if the service has no stored digest, as for a file that
   * another program wrote and that is not in the history yet.
   */
  readonly sha256: string | undefined;
  /** For a hard link: the path of the earlier entry that it links to. */
  readonly hardLinkOf: string | undefined;
}

export class NoExportError extends Error {}

/** Parses the tar archives of ExportTree, in which every entry has a pax header. It cannot read other archives. */
export class ExportReader {
  /** An incomplete header, buffered until the next chunk arrives. */
  #held: Buffer = Buffer.alloc(0);
  #contentBytes = 0;
  #paddingBytes = 0;
  hasEnded = false;

  /**
   * Parses the next chunk of the archive. Yields each entry, followed by its content in one or more buffers, which may
   * continue in later calls. Throws NoExportError if the data is not in the format of ExportTree.
   */
  *take(chunk: Uint8Array): Generator<ExportedEntry | Uint8Array> {
    const data = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    let rest = this.#held.length > 0 ? Buffer.concat([this.#held, data]) : data;
    while (rest.length > 0 && !this.hasEnded) {
      if (this.#contentBytes > 0) {
        const some = rest.subarray(0, this.#contentBytes);
        this.#contentBytes -= some.length;
        rest = rest.subarray(some.length);
        yield some;
        continue;
      }
      const at = this.#paddingBytes;
      if (rest.length < at + BLOCK_BYTES) break;
      this.hasEnded = rest[at] === 0;
      if (this.hasEnded) break;
      const recordsBytes = octalAt(rest, at + SIZE_AT, 12);
      if (String.fromCharCode(rest[at + TYPE_AT]!) !== "x" || !(recordsBytes <= RECORDS_BYTES_MAX))
        throw new NoExportError();
      const headerAt = at + BLOCK_BYTES + recordsBytes + paddingOf(recordsBytes);
      if (rest.length < headerAt + BLOCK_BYTES) break;
      const entry = entryOf(rest.subarray(at + BLOCK_BYTES, at + BLOCK_BYTES + recordsBytes), rest.subarray(headerAt));
      [this.#contentBytes, this.#paddingBytes] = [entry.sizeBytes, paddingOf(entry.sizeBytes)];
      rest = rest.subarray(headerAt + BLOCK_BYTES);
      yield entry;
    }
    this.#held = this.hasEnded ? Buffer.alloc(0) : rest;
  }
}

const octalAt = (bytes: Buffer, at: number, length: number): number =>
  Number.parseInt(bytes.toString("latin1", at, at + length), 8);

function entryOf(extended: Buffer, header: Buffer): ExportedEntry {
  const records = new Map<string, Buffer>();
  for (const record of paxRecordsIn(extended)) {
    if (!record) throw new NoExportError();
    records.set(record[0], record[1]);
  }
  const text = (key: string): string => records.get(key)?.toString("latin1") ?? "";
  const flag = String.fromCharCode(header[TYPE_AT]!);
  const type = TYPES[flag];
  const name = records.get("path");
  const link = records.get("linkpath");
  const mode = octalAt(header, MODE_AT, 8);
  const size = text("size");
  const comment = text("comment");
  const isLink = flag === "1" || flag === "2";
  if (!type || !name || Number.isNaN(mode) || !/^\d{1,15}$/.test(size) || (isLink && !link)) throw new NoExportError();
  const isSticky = type === "directory" && (mode & 0o1000) !== 0;
  // Few entries have ACLs or extended attributes.
  const hasRights = extended.includes("SCHILY.");
  return {
    path: spelled(type === "directory" ? name.subarray(0, -1) : name),
    type,
    mode: hasRights ? unpackedModeOf(mode, records) : mode & 0o777,
    isSticky,
    isStripped:
      mode > (isSticky ? 0o1777 : 0o777) ||
      (hasRights && (records.has(ACCESS_ACL) || records.has(DEFAULT_ACL) || !xattrNamesIn(records).every(isLabel))),
    ownership: {
      uid: Number(text("uid")),
      gid: Number(text("gid")),
      selinuxType: hasRights ? selinuxTypeOf(records.get(ANY_XATTR + SELINUX)) : "",
    },
    sizeBytes: Number(size),
    mtimeNs: decodeTime(text("mtime")),
    // Copy the bytes, because a view would keep the whole received chunk in memory.
    link: type === "symlink" ? new Uint8Array(link!) : undefined,
    hardLinkOf: flag === "1" ? spelled(link!) : undefined,
    sha256: comment.startsWith(DIGEST) ? comment.slice(DIGEST.length) : undefined,
  };
}
