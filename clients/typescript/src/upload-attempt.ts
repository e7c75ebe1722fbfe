import { createHash } from "node:crypto";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type ClientWritableStream, status as Code } from "@grpc/grpc-js";
import { type Channel, cancelled, failed, isServiceError } from "./channel.js";
import { copyMsOf } from "./copy-time.js";
import { crc32c } from "./crc32c.js";
import { deferred } from "./deferred.js";
import type { MutationResult } from "./gen/safefile/v1/common_pb.js";
import { FileOpsService, UploadHeaderSchema } from "./gen/safefile/v1/file_ops_service_pb.js";
import { IdleTimer } from "./idle-timer.js";
import { type OutcomeName, SafefileError } from "./safefile-error.js";
import { encodeUploadFrame, type UploadFrame } from "./upload-frame.js";

interface AttemptOptions {
  readonly signal?: AbortSignal;
  readonly crc32c?: boolean;
  readonly onProgress?: (sentBytes: number) => void;
}

/** The chunks of a content from `offset` on. */
interface Rest {
  readonly chunks: AsyncGenerator<Uint8Array>;
  readonly offset: number;
}

export interface UploadSettings {
  readonly channel: Channel;
  readonly chunkBytes: number;
  /** How long the server may go without accepting data. */
  readonly idleMsMax: number;
  /** How long the answer may take after the last byte, beside the time for copies. */
  readonly answerMsMax: number;
  /** Size of the whole content, when known. */
  readonly sizeBytes: number | undefined;
  readonly header: MessageInitShape<typeof UploadHeaderSchema> & { readonly options: { readonly requestId: string } };
}

/** How many chunks may wait for the connection. With the flow-control window of HTTP/2 this bounds the memory. */
const CHUNKS_IN_FLIGHT_MAX = 4;

/**
 * An offset beyond the end of any file, used as a probe. The service rejects a first chunk at this offset, and its
 * error says how many bytes it holds. The probe can never commit the upload.
 */
export const BEHIND_ALL = Number.MAX_SAFE_INTEGER;

/** The digest of the content over all attempts. Bytes that are read again are not hashed again. */
export class SentContent {
  hashedBytes = 0;
  /**
   * True if an attempt skipped the source, because an earlier process may have uploaded all of it. The hash is then
   * incomplete, and cannot be compared.
   */
  unread = false;
  readonly #hash = createHash("sha256");

  /** `isDeclared`: the header has a digest, which the server compares itself. */
  constructor(readonly isDeclared: boolean) {}

  add(data: Uint8Array, offset: number): void {
    if (this.isDeclared) return;
    const fresh = data.subarray(Math.min(data.length, this.hashedBytes - offset));
    this.#hash.update(fresh);
    this.hashedBytes += fresh.length;
  }

  /**
   * Whether `sha256`, the digest of the committed revision, matches the bytes that were sent. Also true if this class
   * has no hash to compare.
   */
  is(sha256: Uint8Array): boolean {
    return this.isDeclared || this.unread || this.#hash.copy().digest().equals(sha256);
  }
}

/** One call of UploadFile. */
export class UploadAttempt {
  /** How far the source was handed to the connection, or was already held by the service. */
  sentBytes = 0;
  readonly #call: ClientWritableStream<Buffer>;
  readonly #response: Promise<{ readonly result?: MutationResult | undefined }>;
  readonly #idle: IdleTimer;
  /** A pool of buffers for encoding chunks. Reusing them saves garbage collection. */
  readonly #spare: Buffer[] = [];
  #keptBytes = 0;
  #inFlight = 0;
  #wake: () => void = () => undefined;
  #answered = false;
  #ended = false;

  constructor(
    private readonly settings: UploadSettings,
    private readonly options: AttemptOptions,
    private readonly content: SentContent,
  ) {
    const { call, response } = settings.channel.clientStream(
      FileOpsService.method.uploadFile,
      (bytes: Buffer) => bytes,
    );
    this.#call = call;
    this.#response = response;
    this.#idle = new IdleTimer(settings.idleMsMax, () => call.cancel());
    // `#response` reports the error, too. Without this listener it would also be thrown.
    call.on("error", () => undefined);
    const wake = () => {
      this.#answered = true;
      this.#wake();
    };
    response.then(wake, wake);
  }

  /** Sends the source from `start` on, and returns the answer. Without a source it sends only the end, at `start`. */
  async run(source: Rest | undefined, start: number): Promise<MutationResult> {
    const { signal } = this.options;
    // A replica copies the kept bytes before it reads on, and the whole content before it answers.
    if (start < BEHIND_ALL) this.#keptBytes = start;
    const abort = () => this.#call.cancel();
    signal?.addEventListener("abort", abort, { once: true });
    try {
      if (signal?.aborted) abort();
      await this.#send(source, start);
      this.#call.end();
      const moreMs = copyMsOf(this.#keptBytes + this.sentBytes);
      const { result } = await this.#idle.during(this.#response, this.settings.answerMsMax + moreMs);
      if (result === undefined) throw this.#error(Code.INTERNAL, "The server's answer holds no result.", "UNKNOWN");
      if (this.#ended) this.#compare(result);
      return result;
    } catch (failure) {
      throw this.#typed(failure);
    } finally {
      signal?.removeEventListener("abort", abort);
      // This has no effect on a call that has been answered.
      this.#call.cancel();
    }
  }

  async #send(source: Rest | undefined, start: number): Promise<void> {
    const withCrc = this.options.crc32c ?? true;
    await this.#write({ header: create(UploadHeaderSchema, this.settings.header) });
    let end = start;
    if (!source) {
      // This attempt starts at or beyond the end, so it sends no data. If the service lacks bytes, it rejects the
      // attempt, and the next attempt reads the source.
      this.content.unread ||= this.content.hashedBytes < start;
    } else end = await this.#chunks(source, start, withCrc);
    // If the server has answered before the last byte, send nothing more. Otherwise send the empty chunk that asks it
    // to commit.
    this.#ended = !this.#answered;
    if (this.#ended) await this.#write({ data: new Uint8Array(), offset: end, crc32c: undefined });
  }

  /** Sends the chunks after `start`. Returns where the last one ended, or `start` when there was none. */
  async #chunks(source: Rest, start: number, withCrc: boolean): Promise<number> {
    let end = start;
    let { offset } = source;
    // The loop below hashes the source from its start, so the hash can be compared even if an earlier attempt skipped
    // it.
    this.content.unread = false;
    for await (const data of this.#untilAnswered(source.chunks)) {
      this.content.add(data, offset);
      const rest = data.subarray(Math.min(data.length, Math.max(0, start - offset)));
      if (rest.length > 0 || offset >= start) {
        const at = offset + data.length - rest.length;
        // An empty keepalive chunk always gets a CRC, because an empty chunk without one marks the end of the upload.
        await this.#write({ data: rest, offset: at, crc32c: withCrc || rest.length === 0 ? crc32c(rest) : undefined });
        end = offset + data.length;
        if (this.#answered) return end;
        this.options.onProgress?.(end);
      }
      offset += data.length;
      this.sentBytes = Math.max(this.sentBytes, offset);
    }
    return end;
  }

  /** Ends at the answer or a broken stream, even while the source pauses. */
  async *#untilAnswered(chunks: AsyncGenerator<Uint8Array>): AsyncGenerator<Uint8Array> {
    let isReading = false;
    try {
      while (!this.#answered) {
        const { promise, resolve, reject } = deferred<IteratorResult<Uint8Array> | undefined>();
        this.#wake = () => void (this.#answered && resolve(undefined));
        chunks.next().then(resolve, reject);
        const next = await promise;
        isReading = !next;
        if (!next || next.done) return;
        yield next.value;
      }
    } finally {
      const closing = chunks.return(undefined).catch(() => undefined);
      if (!isReading) await closing;
    }
  }

  /** Returns when the connection can take another chunk, or the server has answered. */
  async #write(frame: UploadFrame): Promise<void> {
    this.#inFlight++;
    let buffer = this.#spare.pop();
    const bytes = encodeUploadFrame(frame, (sizeBytes) => {
      if (buffer === undefined || buffer.length < sizeBytes) buffer = Buffer.allocUnsafe(sizeBytes);
      return buffer;
    });
    this.#call.write(bytes, () => {
      if (buffer !== undefined) this.#spare.push(buffer);
      this.#inFlight--;
      this.#wake();
    });
    while (this.#inFlight >= CHUNKS_IN_FLIGHT_MAX && !this.#answered) {
      const { promise, resolve } = deferred<void>();
      this.#wake = resolve;
      await this.#idle.during(promise, this.settings.idleMsMax + copyMsOf(this.#keptBytes));
    }
  }

  #compare({ revision }: MutationResult): void {
    if (revision === undefined || revision.sha256.length === 0 || this.content.is(revision.sha256)) return;
    throw this.#error(
      Code.DATA_LOSS,
      `Revision ${revision.revision} of ${revision.path} does not hold the bytes that were sent. Upload it again.`,
      "COMMITTED",
    );
  }

  #typed(failure: unknown): unknown {
    const requestId = this.settings.header.options.requestId;
    // The empty chunk at the end asks the server to commit. Until then a broken stream changes nothing.
    const unanswered = this.#ended ? "UNKNOWN" : "NOT_COMMITTED";
    if (failure instanceof SafefileError || !isServiceError(failure)) return failure;
    const { signal } = this.options;
    if (signal?.aborted && failure.code === Code.CANCELLED) return cancelled(signal, requestId, unanswered);
    if (this.#idle.expired && failure.code === Code.CANCELLED) {
      return this.#error(Code.DEADLINE_EXCEEDED, "The server took too long for the upload.", unanswered);
    }
    return failed(failure, requestId, unanswered);
  }

  #error(code: Code, message: string, outcome: OutcomeName): SafefileError {
    return new SafefileError(code, message, {
      outcome,
      metadata: { request_id: this.settings.header.options.requestId },
    });
  }
}
