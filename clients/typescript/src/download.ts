import { Readable } from "node:stream";
import { type ClientReadableStream, status as Code } from "@grpc/grpc-js";
import { type ContentPart, DownloadVerifier, requireComplete } from "./download-verifier.js";
import { DropGuard } from "./drop-guard.js";
import type { FileInfo, Ownership, Revision } from "./gen/safefile/v1/common_pb.js";
import { Parts, type PartsOptions } from "./parts.js";
import type { Retry } from "./retry.js";
import { SafefileError } from "./safefile-error.js";

export interface DownloadOptions extends PartsOptions {
  /** Checks the CRC32C of each chunk, and no SHA-256. */
  readonly skipsDigest?: boolean | undefined;
}

/** What a download needs to go on after its stream broke. */
export interface Resumption {
  readonly retry: Retry;
  /** Opens a range of the same path. Revision 0 is the live file. */
  open(revision: bigint, range: { offset: number; limit: number }): Promise<Download>;
}

/**
 * The content of one revision as a stream. It can be read once. Only when the iteration has ended without an error is
 * the content complete: every byte came, in order, and matches the server's SHA-256 (for a part of a file: its
 * CRC32Cs). After a broken connection it resumes with the same content, at any replica.
 */
export class Download implements AsyncIterable<Uint8Array> {
  readonly #verifier: DownloadVerifier;
  #parts: Parts<ContentPart>;
  #guard: DropGuard;
  readonly #resumption: Resumption | undefined;
  #isCancelled = false;
  readonly #path: string;
  #taken = false;

  private constructor(
    verifier: DownloadVerifier,
    parts: Parts<ContentPart>,
    path: string,
    resumption: Resumption | undefined,
  ) {
    this.#resumption = resumption;
    this.#verifier = verifier;
    this.#parts = parts;
    this.#guard = new DropGuard(parts);
    this.#path = path;
  }

  /** Waits for the header, so that a file that cannot be read fails here and not during the iteration. */
  static async open(
    call: ClientReadableStream<ContentPart>,
    options: DownloadOptions,
    resumption?: Resumption,
  ): Promise<Download> {
    const parts = new Parts(call, options);
    const first = await parts.next();
    try {
      return new Download(
        new DownloadVerifier(first, options.path, options.skipsDigest),
        parts,
        options.path,
        resumption,
      );
    } catch (error) {
      parts.cancel();
      throw error;
    }
  }

  /** The live file as it was when it was opened. Undefined when a stored revision is read. */
  get file(): FileInfo | undefined {
    return this.#verifier.header.file;
  }

  /** The stored revision. Undefined when the live file is read. */
  get revision(): Revision | undefined {
    return this.#verifier.header.revision;
  }

  /** For the tar archive of `exportTree`: the entries that are missing from it, and why. See `skipDamaged`. */
  get warnings(): readonly string[] {
    return this.#verifier.warnings;
  }

  /** For an export: warnings about excludes that probably do not match what was intended. */
  get excludeWarnings(): readonly string[] {
    return this.#verifier.header.excludeWarnings;
  }

  /** The owner and the SELinux label of `revision`. */
  get revisionOwnership(): Ownership | undefined {
    return this.#verifier.header.revisionOwnership;
  }

  /** The owner and the SELinux label that new files of the service get. */
  get defaultOwnership(): Ownership | undefined {
    return this.#verifier.header.defaultOwnership;
  }

  /**
   * For a read at a past time: a message for the user about which state was found. It may say, for example, that the
   * content is from the last scan of the tree before that time. Often empty.
   */
  get pointNote(): string {
    return this.#verifier.header.pointNote;
  }

  /**
   * For an export: the files that were being modified when the service read them, so that their content may be
   * inconsistent. `paths` has the first 100.
   */
  get unsteady(): { readonly count: number; readonly paths: readonly string[] } {
    return { count: Number(this.#verifier.header.unsteadyCount), paths: this.#verifier.header.unsteadyPaths };
  }

  /** The position of the first byte in the content. */
  get offset(): number {
    return Number(this.#verifier.header.offset);
  }

  /** How many bytes will come. An archive gets another size if other programs change its files meanwhile. */
  get sizeBytes(): number {
    return this.#verifier.sizeBytes;
  }

  /** SHA-256 of the whole content, checked against the server's. Undefined before the end, and for a part of a file. */
  get sha256(): Uint8Array | undefined {
    return this.#verifier.sha256;
  }

  /** Ends the download early. */
  cancel(): void {
    this.#isCancelled = true;
    this.#guard[Symbol.dispose]();
    this.#parts.cancel();
  }

  [Symbol.dispose](): void {
    this.cancel();
  }

  /** The same content as a Node stream. A slow reader slows the server down. */
  readable(): Readable {
    return Readable.from(this, { objectMode: false });
  }

  /** Reads everything into memory. More than `bytesMax` bytes throw a RangeError before any content is taken. */
  async bytes(bytesMax: number): Promise<Uint8Array> {
    if (this.sizeBytes > bytesMax) {
      this.cancel();
      throw tooLarge(this.#path, this.sizeBytes, bytesMax);
    }
    let out = new Uint8Array(this.sizeBytes);
    let at = 0;
    for await (const data of this) {
      // An archive may outgrow its estimated size.
      const end = at + data.length;
      if (end > bytesMax) throw tooLarge(this.#path, end, bytesMax);
      if (end > out.length) {
        const larger = new Uint8Array(Math.min(2 * end, bytesMax));
        larger.set(out);
        out = larger;
      }
      out.set(data, at);
      at = end;
    }
    return at === out.length ? out : out.slice(0, at);
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    const pieces = this.#pieces();
    // A generator that has not begun runs no `finally`, and one that waits for the server runs it late.
    const { return: leave, throw: fail } = pieces;
    pieces.return = (value) => {
      this.cancel();
      return leave.call(pieces, value);
    };
    pieces.throw = (error) => {
      this.cancel();
      return fail.call(pieces, error);
    };
    return pieces;
  }

  async *#pieces(): AsyncGenerator<Uint8Array> {
    if (this.#taken) throw new Error("a Download can be read once");
    this.#taken = true;
    try {
      // Read until the server ends the stream. Cancelling after the last byte would reset the stream, and HTTP/2
      // servers close a connection after a few thousand resets (CVE-2023-44487).
      for (let next = await this.#next(); next; next = await this.#next()) {
        const data = this.#verifier.take(next);
        if (data) yield data;
      }
      requireComplete(this.#verifier, this.#path);
    } finally {
      this.cancel();
    }
  }

  async #next(): Promise<ContentPart | undefined> {
    for (;;) {
      try {
        const part = await this.#parts.next();
        this.#resumption?.retry.reset();
        return part;
      } catch (failure) {
        if (!this.#resumption || this.#verifier.hasEnded) throw failure;
        await this.#resumption.retry.after(failure, this.#parts.options.signal);
        const rest = await this.#rest(this.#resumption);
        this.#guard[Symbol.dispose]();
        this.#parts = rest.#parts;
        this.#guard = rest.#guard;
        if (this.#isCancelled) this.cancel();
      }
    }
  }

  /**
   * Opens the range that is still missing. It prefers the live file, if that is unchanged, because the server can seek
   * in it. The server has to read a stored revision from its start.
   */
  async #rest({ open }: Resumption): Promise<Download> {
    const range = this.#verifier.resume();
    if (this.file) {
      const live = await open(0n, range).catch((error) => {
        if (!(error instanceof SafefileError) || error.code !== Code.NOT_FOUND) throw error;
      });
      if (live && live.file?.etag === this.file.etag) return live;
      live?.cancel();
    }
    const revision = (this.file ?? this.revision)?.revision;
    if (revision) return await open(revision, range);
    const message = `${this.#path} was changed by another program while the connection was broken. Read it again.`;
    throw new SafefileError(Code.ABORTED, message, { metadata: { path: this.#path } });
  }
}

export const tooLarge = (path: string, sizeBytes: number, bytesMax: number): RangeError =>
  new RangeError(`${path} has ${sizeBytes} bytes, more than ${bytesMax}: use download()`);
