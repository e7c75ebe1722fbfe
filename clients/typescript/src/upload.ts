import { randomUUID } from "node:crypto";
import { status as Code } from "@grpc/grpc-js";
import type { ChangeOptions } from "./call-options.js";
import { closed } from "./channel.js";
import { chunksOf, isReplayable, type UploadSource } from "./chunks.js";
import type { MutationResult } from "./gen/safefile/v1/common_pb.js";
import type { ModifiedTime } from "./modified-time.js";
import { refusal } from "./refusal.js";
import { REPLAY_BYTES, ReplayWindow } from "./replay-window.js";
import { isReason, SafefileError } from "./safefile-error.js";
import { BEHIND_ALL, SentContent, UploadAttempt, type UploadSettings } from "./upload-attempt.js";

export interface UploadOptions extends ChangeOptions {
  /** The permission bits. Default: as for `write`. */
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
   * The name under which the service keeps the received bytes if the stream breaks. Default: a random name.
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

/**
 * The service rejects a chunk at the wrong offset, and tells the client where to resume. This limits how often in a row
 * that may happen without the service holding more bytes than before.
 */
const OFFSETS_WITHOUT_PROGRESS_MAX = 3;
/** A stream that was fed for this long has made progress, although a slow source gets no confirmation. */
const PROGRESS_MS = 5_000;

/** Whether a replica worked on the attempt until it shut down. Its copy of the kept bytes shows no other progress. */
const wasDrained = (failure: unknown, startMs: number): boolean =>
  isReason(failure, "REPLICA_DRAINING") && performance.now() - startMs >= PROGRESS_MS;

/**
 * Uploads the source. When the service is UNAVAILABLE or the connection breaks, the upload resumes at the last byte
 * that the service holds.
 */
export async function upload(
  source: UploadSource,
  options: UploadOptions,
  settings: UploadSettings,
): Promise<MutationResult> {
  if (!isReplayable(source)) return uploadOneShot(source, options, settings);
  const uploadId = options.uploadId ?? randomUUID();
  const content = new SentContent(settings.header.sha256 !== undefined && settings.header.sha256.length > 0);
  const retry = settings.channel.retry();
  const digest = content.isDeclared ? undefined : options.sha256OnDemand;
  const withDigest = (sha256: Uint8Array) =>
    upload(source, options, { ...settings, header: { ...settings.header, sha256 } });
  // If an earlier process may have uploaded a part, begin with a probe: an offset at or beyond the end of the content.
  // If bytes are missing, the service rejects it, and its error has the offset at which to resume.
  let offset = 0;
  if (digest) offset = BEHIND_ALL;
  else if (options.uploadId !== undefined) offset = settings.sizeBytes ?? BEHIND_ALL;
  // The highest offset that the service has reported. Only exceeding it counts as progress, so that a service that
  // keeps losing the same bytes cannot cause endless retries.
  let heldBytes = 0;
  let resumesWithoutProgress = 0;
  for (;;) {
    if (settings.channel.isClosed) throw retry.note(closed(settings.header.options.requestId));
    const attempt = new UploadAttempt(
      { ...settings, header: { ...settings.header, uploadId, explicitEnd: true } },
      options,
      content,
    );
    const startMs = performance.now();
    try {
      const isAtEnd = offset === BEHIND_ALL || (offset > 0 && offset === settings.sizeBytes);
      const result = await attempt.run(
        isAtEnd ? undefined : { chunks: chunksOf(source, settings.chunkBytes), offset: 0 },
        offset,
      );
      if (!digest || offset !== BEHIND_ALL) return result;
      // The service accepts a probe only if this request id has already committed, and then returns the earlier result.
      // Repeat the call with the digest, so that the service checks that the earlier upload had the same content.
      return digest().then(withDigest);
    } catch (failure) {
      if (digest && offset === BEHIND_ALL && needsDigest(failure)) return digest().then(withDigest);
      // `retry.unsettled` is the error of an earlier attempt that may have committed. If this attempt failed locally,
      // as on an unreadable file, throw the earlier error, so that the caller learns that the outcome is UNKNOWN.
      if (!(failure instanceof SafefileError) && retry.unsettled !== undefined)
        throw retry.unsettled.with({ cause: failure });
      const named = offsetIn(failure);
      if (uploadId !== "" && named !== undefined && resumesWithoutProgress < OFFSETS_WITHOUT_PROGRESS_MAX) {
        resumesWithoutProgress = named > heldBytes ? 0 : resumesWithoutProgress + 1;
        // The service holds more than before, so the attempts are counted from one again.
        if (named > heldBytes) retry.reset();
        heldBytes = Math.max(heldBytes, named);
        offset = named;
        if (named > 0) options.onResumed?.(named);
        continue;
      }
      if (wasDrained(failure, startMs)) retry.reset();
      await retry.after(failure, options.signal);
      // Assume that the service has received all that was sent. If it holds less, it rejects the next attempt and
      // reports the right offset. An attempt that never reached the service leaves the offset unchanged.
      offset = uploadId === "" ? 0 : Math.max(offset, attempt.sentBytes);
    }
  }
}

/** The iterators and streams that an upload has taken. A second upload would commit only what the first has left. */
const spent = new WeakSet<object>();

/** Uploads a source that can be read only once. Each attempt begins at the first byte that the client still has. */
async function uploadOneShot(
  source: UploadSource,
  options: UploadOptions,
  given: UploadSettings,
): Promise<MutationResult> {
  // A stream that was read to its end yields nothing, which would empty the file.
  const { readableEnded, readableDidRead } = source as { readableEnded?: boolean; readableDidRead?: boolean };
  if (readableEnded && readableDidRead) throw refusal("source", "is a stream that has been read to its end");
  if (spent.has(source)) throw refusal("source", "was read by an earlier upload: open it again");
  if ("next" in source || "pipe" in source || "getReader" in source) spent.add(source);
  // Under a caller's own id the service keeps the bytes for a later process, which `replayBytes` would cut short.
  const isOwn = options.uploadId === undefined;
  const resumable = { uploadId: options.uploadId ?? randomUUID(), replayBytes: isOwn ? BigInt(REPLAY_BYTES) : 0n };
  const settings = { ...given, header: { ...given.header, ...resumable, explicitEnd: true } };
  const { requestId } = settings.header.options;
  const content = new SentContent((settings.header.sha256?.length ?? 0) > 0);
  const retry = settings.channel.retry();
  const probe = async (signal: AbortSignal) => (isOwn ? await durableOffset(settings, signal) : undefined);
  using window = new ReplayWindow(chunksOf(source, settings.chunkBytes), probe);
  for (;;) {
    if (settings.channel.isClosed) throw retry.note(closed(requestId));
    const { startOffset: offset, reads } = window;
    const startMs = performance.now();
    try {
      return await new UploadAttempt(settings, options, content).run({ chunks: window.replay(), offset }, offset);
    } catch (failure) {
      window.interrupt();
      const heldBytes = offsetIn(failure);
      if (heldBytes !== undefined && heldBytes < offset) {
        const message = `The upload of ${settings.header.path} broke off. The service holds ${heldBytes} bytes, and the source cannot be read again before byte ${offset}. Upload it again from its start.`;
        const facts = { outcome: "NOT_COMMITTED", metadata: { request_id: requestId }, cause: failure } as const;
        throw retry.note(new SafefileError(Code.UNAVAILABLE, message, facts));
      }
      const wasFed = window.reads > reads && performance.now() - startMs >= PROGRESS_MS;
      if (wasFed || window.startOffset > offset || wasDrained(failure, startMs)) retry.reset();
      await retry.after(failure, options.signal);
      if (window.startOffset > 0) options.onResumed?.(window.startOffset);
    }
  }
}

/** Asks how many bytes the service has flushed. Undefined if it will not say, and zero if it cannot now. */
async function durableOffset(settings: UploadSettings, signal: AbortSignal): Promise<number | undefined> {
  try {
    await new UploadAttempt(settings, { signal }, new SentContent(true)).run(undefined, BEHIND_ALL);
    return undefined;
  } catch (failure) {
    const isTransient =
      failure instanceof SafefileError && [Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED].includes(failure.code);
    return isTransient ? 0 : offsetIn(failure, "upload_durable_offset");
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
function offsetIn(failure: unknown, key = "upload_offset"): number | undefined {
  if (!(failure instanceof SafefileError) || failure.code !== Code.INVALID_ARGUMENT) return undefined;
  const text = failure.metadata[key];
  return text !== undefined && /^\d{1,16}$/.test(text) ? Number(text) : undefined;
}
