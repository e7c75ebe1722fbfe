import { createHash, randomUUID } from "node:crypto";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type ClientWritableStream, status as Code } from "@grpc/grpc-js";
import type { ChangeOptions } from "./call-options.js";
import { type Channel, cancelled, closed, failed, isServiceError } from "./channel.js";
import { chunksOf, isReplayable, type UploadSource } from "./chunks.js";
import { crc32c } from "./crc32c.js";
import { deferred } from "./deferred.js";
import type { MutationResult } from "./gen/safefile/v1/common_pb.js";
import { FileOpsService, UploadHeaderSchema } from "./gen/safefile/v1/file_ops_service_pb.js";
import { IdleTimer } from "./idle-timer.js";
import type { ModifiedTime } from "./modified-time.js";
import { type OutcomeName, SafefileError } from "./safefile-error.js";
import { encodeUploadFrame, type UploadFrame } from "./upload-frame.js";

export interface UploadOptions extends ChangeOptions {
  /** The permission bits. Default: those of the file, or 0644 for a new one. */
  readonly mode?: number;
  /** The modification time to give the file, as `cp -p` does. Default: the time of the change. */
  readonly modifiedTime?: ModifiedTime;
  /** The size of the whole content, when known. A source that ends early is then an error and not a shorter file. */
  readonly sizeBytes?: number;
  /** SHA-256 of the whole content, when known. The server then refuses any other content. */
  readonly sha256?: Uint8Array;
  /**
   * An alternative to `sha256` that usually saves reading the source twice. It is called only if the service needs the
   * digest in advance. That is so if the upload resumes one of an earlier process, if the request id was already
   * committed, or if a rule requires a digest for this path. The source must be readable more than once.
   */
  readonly sha256OnDemand?: () => Promise<Uint8Array>;
  /** Send a CRC32C with each chunk, so that the server refuses a damaged one. Default true. */
  readonly crc32c?: boolean;
  /**
   * The name under which the service keeps the received bytes if the stream breaks. Default: a random name, or none if
   * the source cannot be read again.
   *
   * Give a name to resume an upload of an earlier process. The client then first asks how much the service holds. Use
   * each name for only one content. Concurrent uploads with the same name abort each other.
   */
  readonly uploadId?: string;
  /**
   * Called after each chunk with the number of bytes sent so far. The number can decrease after a broken stream, if the
   * service did not receive all that was sent.
   */
  readonly onProgress?: (sentBytes: number) => void;
  /** Called with the offset at which the upload resumes, when the service names one. */
  readonly onResumed?: (offset: number) => void;
}

export interface UploadSettings {
  readonly channel: Channel;
  readonly chunkBytes: number;
  /** How long the server may go without accepting data. */
  readonly idleMsMax: number;
  /** How long the answer may take after the last byte. */
  readonly answerMsMax: number;
  /** Size of the whole content, when known. */
  readonly sizeBytes: number | undefined;
  readonly header: MessageInitShape<typeof UploadHeaderSchema> & { readonly options: { readonly requestId: string } };
}

/** How many chunks may wait for the connection. With the flow-control window of HTTP/2 this bounds the memory. */
const CHUNKS_IN_FLIGHT_MAX = 4;

/**
 * The service rejects a chunk at the wrong offset, and tells the client where to resume. This limits how often in a row
 * that may happen without the service holding more bytes than before.
 */
const OFFSETS_WITHOUT_PROGRESS_MAX = 3;

/**
 * An offset beyond the end of any file, used as a probe. The service rejects a first chunk at this offset, and its
 * error says how many bytes it holds. The probe can never commit the upload.
 */
const BEHIND_ALL = Number.MAX_SAFE_INTEGER;

/**
 * Uploads the source. When the service is UNAVAILABLE or the connection breaks, the upload resumes at the last byte
 * that the service holds, if the source can be read again.
 */
export async function upload(
  source: UploadSource,
  options: UploadOptions,
  settings: UploadSettings,
): Promise<MutationResult> {
  const replayable = isReplayable(source);
  const uploadId = options.uploadId ?? (replayable ? randomUUID() : "");
  const content = new SentContent(settings.header.sha256 !== undefined && settings.header.sha256.length > 0);
  const retry = settings.channel.retry();
  const digest = replayable && !content.isDeclared ? options.sha256OnDemand : undefined;
  const withDigest = (sha256: Uint8Array) =>
    upload(source, options, { ...settings, header: { ...settings.header, sha256 } });
  // If an earlier process may have uploaded a part, begin with a probe: an offset at or beyond the end of the content.
  // If bytes are missing, the service rejects it, and its error has the offset at which to resume.
  let offset = 0;
  if (digest) offset = BEHIND_ALL;
  else if (options.uploadId !== undefined && replayable) offset = settings.sizeBytes ?? BEHIND_ALL;
  // The highest offset that the service has reported. Only exceeding it counts as progress, so that a service that
  // keeps losing the same bytes cannot cause endless retries.
  let heldBytes = 0;
  let resumesWithoutProgress = 0;
  for (;;) {
    if (settings.channel.isClosed) throw retry.note(closed(settings.header.options.requestId));
    const attempt = new Attempt(
      { ...settings, header: { ...settings.header, uploadId, explicitEnd: true } },
      options,
      content,
    );
    try {
      const result = await attempt.run(source, offset);
      if (!digest || offset !== BEHIND_ALL) return result;
      // The service accepts a probe only if this request id has already committed, and then returns the earlier result.
      // Repeat the call with the digest, so that the service checks that the earlier upload had the same content.
      return digest().then(withDigest);
    } catch (failure) {
      if (digest && offset === BEHIND_ALL && needsDigest(failure)) return digest().then(withDigest);
      if (!replayable && attempt.began) throw failure;
      // `retry.unsettled` is the error of an earlier attempt that may have committed. If this attempt failed locally,
      // as on an unreadable file, throw the earlier error, so that the caller learns that the outcome is UNKNOWN.
      if (!(failure instanceof SafefileError) && retry.unsettled !== undefined)
        throw retry.unsettled.with({ cause: failure });
      const named = offsetIn(failure);
      if (
        uploadId !== "" &&
        replayable &&
        named !== undefined &&
        resumesWithoutProgress < OFFSETS_WITHOUT_PROGRESS_MAX
      ) {
        resumesWithoutProgress = named > heldBytes ? 0 : resumesWithoutProgress + 1;
        // The service holds more than before, so the attempts are counted from one again.
        if (named > heldBytes) retry.reset();
        heldBytes = Math.max(heldBytes, named);
        offset = named;
        if (named > 0) options.onResumed?.(named);
        continue;
      }
      await retry.after(failure, options.signal);
      // Assume that the service has received all that was sent. If it holds less, it rejects the next attempt and
      // reports the right offset. An attempt that never reached the service leaves the offset unchanged.
      offset = uploadId === "" ? 0 : Math.max(offset, attempt.sentBytes);
    }
  }
}

/**
 * Whether the rejection of a probe shows that the upload needs a digest. Either the service holds bytes from an earlier
 * process, which must be verified, or a rule requires a digest for this path.
 */
function needsDigest(failure: unknown): boolean {
  if (!(failure instanceof SafefileError)) return false;
  return (offsetIn(failure) ?? 0) > 0 || failure.metadata.check === "digestRequired";
}

/** The offset up to which the service holds the upload, when the error names one. */
function offsetIn(failure: unknown): number | undefined {
  if (!(failure instanceof SafefileError) || failure.code !== Code.INVALID_ARGUMENT) return undefined;
  const text = failure.metadata.upload_offset;
  return text !== undefined && /^\d{1,16}$/.test(text) ? Number(text) : undefined;
}

/** The digest of the content over all attempts. Bytes that are read again are not hashed again. */
class SentContent {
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

class Attempt {
  /** Whether the source has been opened. */
  began = false;
  /** How far the source was handed to the connection, or was already held by the service. */
  sentBytes = 0;
  readonly #call: ClientWritableStream<Buffer>;
  readonly #response: Promise<{ readonly result?: MutationResult | undefined }>;
  readonly #idle: IdleTimer;
  /** A pool of buffers for encoding chunks. Reusing them saves garbage collection. */
  readonly #spare: Buffer[] = [];
  #inFlight = 0;
  #wake: () => void = () => undefined;
  #answered = false;
  #ended = false;

  constructor(
    private readonly settings: UploadSettings,
    private readonly options: UploadOptions,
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

  /** Sends the source from `start` on, and returns the answer. */
  async run(source: UploadSource, start: number): Promise<MutationResult> {
    const { signal } = this.options;
    const abort = () => this.#call.cancel();
    signal?.addEventListener("abort", abort, { once: true });
    try {
      if (signal?.aborted) abort();
      await this.#send(source, start);
      this.#call.end();
      const { result } = await this.#idle.during(this.#response, this.settings.answerMsMax);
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

  async #send(source: UploadSource, start: number): Promise<void> {
    const withCrc = this.options.crc32c ?? true;
    await this.#write({ header: create(UploadHeaderSchema, this.settings.header) });
    this.began = true;
    let end = start;
    if (start === BEHIND_ALL || (start > 0 && start === this.settings.sizeBytes)) {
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
  async #chunks(source: UploadSource, start: number, withCrc: boolean): Promise<number> {
    let end = start;
    let offset = 0;
    // The loop below hashes the source from its start, so the hash can be compared even if an earlier attempt skipped
    // it.
    this.content.unread = false;
    for await (const data of chunksOf(source, this.settings.chunkBytes)) {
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
      await this.#idle.during(promise);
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
