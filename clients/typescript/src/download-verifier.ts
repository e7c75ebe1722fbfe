import { createHash } from "node:crypto";
import { status as Code } from "@grpc/grpc-js";
import { crc32c } from "./crc32c.js";
import type { ContentChunk, ContentHeader, ContentTrailer } from "./gen/safefile/v1/common_pb.js";
import { SafefileError } from "./safefile-error.js";

/** A message of ReadFile or ReadRevision. */
export interface ContentPart {
  readonly part:
    | { readonly case: "header"; readonly value: ContentHeader }
    | { readonly case: "chunk"; readonly value: ContentChunk }
    | { readonly case: "trailer"; readonly value: ContentTrailer }
    | { readonly case: undefined; readonly value?: undefined };
}

/** Checks one download, message by message, as it arrives: no part may be missing, out of order or damaged (I9). */
export class DownloadVerifier {
  readonly header: ContentHeader;
  /** How many bytes the header announced. */
  readonly sizeBytes: number;
  /** SHA-256 of the whole content, checked against the server's. Undefined before the end, and for a part of a file. */
  sha256: Uint8Array | undefined;
  /** The warnings of the header and, after the end, of the trailer. */
  warnings: readonly string[];
  readonly #path: string;
  readonly #start: number;
  readonly #isDigested: boolean;
  readonly #hash = createHash("sha256");
  #at: number;
  /** The offset at which the current stream began. It moves when the download resumes. */
  #streamStart: number;
  #ended = false;

  constructor(first: ContentPart | undefined, path: string, skipsDigest = false) {
    if (first?.part.case !== "header") throw broken(path, "did not begin with a header");
    const { file, revision, offset, sizeBytes } = first.part.value;
    this.header = first.part.value;
    this.warnings = this.header.warnings;
    this.#path = path;
    this.#start = this.#streamStart = this.#at = Number(offset);
    this.sizeBytes = Number(sizeBytes);
    this.#isDigested = !skipsDigest && offset === 0n && sizeBytes === ((file ?? revision)?.sizeBytes ?? -1n);
  }

  /** Checks the next message and returns its bytes; undefined for the trailer. */
  take({ part }: ContentPart): Uint8Array | undefined {
    if (this.#ended) throw broken(this.#path, "went on after its end");
    if (part.case === "trailer") return this.#end(part.value);
    if (part.case !== "chunk") throw broken(this.#path, "held something unknown");
    const { data, offset, crc32c: sum } = part.value;
    if (Number(offset) !== this.#at) throw broken(this.#path, `jumped from byte ${this.#at} to ${offset}`);
    this.#at += data.length;
    if (this.#at - this.#start > this.sizeBytes && !this.header.sizeEstimated)
      throw broken(this.#path, "held more bytes than it said");
    if (this.#isDigested) this.#hash.update(data);
    // Skip the chunk's CRC32C if the SHA-256 of the whole content is certain to be checked at the end.
    const hasDigest = this.#isDigested && this.#knownSha256.length > 0;
    if (!hasDigest && sum !== undefined && crc32c(data) !== sum) throw broken(this.#path, "was damaged on the way");
    return data;
  }

  /** Returns the range that is still missing. The next messages are the chunks and the trailer of that range. */
  resume(): { offset: number; limit: number } {
    this.#streamStart = this.#at;
    const limit = this.#start + this.sizeBytes - this.#at;
    // If all bytes have arrived, only the trailer is missing. A limit of zero cannot express that, because it means "to
    // the end". So request an offset beyond the end of any file.
    return { offset: limit === 0 ? Number.MAX_SAFE_INTEGER : this.#at, limit };
  }

  get #knownSha256(): Uint8Array {
    return (this.header.file ?? this.header.revision)?.sha256 ?? new Uint8Array();
  }

  get hasEnded(): boolean {
    return this.#ended;
  }

  #end(trailer: ContentTrailer): undefined {
    this.#ended = true;
    if (trailer.warnings.length > 0) this.warnings = [...this.warnings, ...trailer.warnings];
    const sentBytes = this.#at - this.#start;
    const isAsAnnounced = sentBytes === this.sizeBytes || this.header.sizeEstimated;
    if (Number(trailer.sizeBytes) !== this.#at - this.#streamStart || !isAsAnnounced) {
      throw broken(this.#path, `came with ${sentBytes} bytes of ${this.sizeBytes}`);
    }
    // The trailer of a resumed stream has no digest, so fall back to the digest in the original header.
    const expected = trailer.sha256.length > 0 ? trailer.sha256 : this.#knownSha256;
    if (!this.#isDigested || expected.length === 0) return;
    const sha256 = this.#hash.digest();
    if (!sha256.equals(expected)) throw broken(this.#path, "does not have the SHA-256 it came with");
    this.sha256 = sha256;
  }
}

/** Returns the completed download when the stream has ended. Throws DATA_LOSS when the trailer is missing. */
export function requireComplete(verifier: DownloadVerifier | undefined, path: string): DownloadVerifier {
  if (!verifier) throw broken(path, "did not begin with a header");
  if (!verifier.hasEnded) throw broken(path, "was cut short");
  return verifier;
}

function broken(path: string, what: string): SafefileError {
  return new SafefileError(Code.DATA_LOSS, `The content of ${path} ${what}. Read it again.`, {
    metadata: { path },
  });
}
