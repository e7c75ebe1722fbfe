import { crc32c } from "@node-rs/crc32";
import type { ContentChunk, MutationResult } from "#gen/common_pb.js";
import type { UploadFileRequest, UploadHeader } from "#gen/file_ops_service_pb.js";
import { awaitMemory } from "../../admission/call-memory.js";
import type { Config } from "../../config/config.js";
import {
  AlreadyExistsError,
  ChecksumMismatchError,
  ContentRejectedError,
  LimitExceededError,
  PreconditionFailedError,
  RequestIdReusedError,
  UploadIncompleteError,
  UploadOffsetError,
  UploadProbedError,
} from "../../errors/index.js";
import { allOf } from "../../model/async/each.js";
import { sameBytes } from "../../model/content.js";
import { isConditional, type Source } from "../../model/operation-request.js";
import { ownedId } from "../../model/owned-id.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf } from "../../model/record.js";
import { free } from "../../model/spent-buffers.js";
import { nextStage } from "../../monitoring/telemetry/stage-span.js";
import type { Outcomes } from "../../read/query/outcomes.js";
import { acrossMove } from "../../redis/moves.js";
import { checkCondition } from "../../write/pipeline/preconditions.js";
import { requestSha256 } from "../../write/pipeline/request-digest.js";
import type { KeptUpload } from "../../write/uploads/kept-upload.js";
import type { KeptBytes } from "../../write/uploads/uploads.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import {
  canonicalPath,
  checkMode,
  checkPosition,
  checkRequestId,
  checkSha256,
  checkUpdateTime,
  checkVolume,
  fromOptions,
  type Options,
  refuse,
} from "../grpc/fields.js";
import { toResult } from "../grpc/messages.js";
import { nextMessage } from "../grpc/next-message.js";
import type { Handler } from "../grpc/services.js";
import { isProbe } from "../grpc/upload-probe.js";
import type { Mutations } from "../mutations.js";
import { UploadCheck } from "./upload-check.js";
import { requireEnd, toExplicitEnd } from "./upload-end.js";

type Messages = AsyncIterator<UploadFileRequest>;

/** The slowest source that a resumed upload may read again without a message: 4 MB a second. */
const REREAD_BYTES_PER_MS = 4_000;
/** A day. Timers overflow at 24 days. */
const REREAD_MS_MAX = 86_400_000;

/** An upload whose header has been checked. */
interface UploadRequest {
  readonly header: UploadHeader;
  readonly path: FilePath;
  readonly options: Options;
  readonly context: CallContext;
  /** Undefined when no content rule applies. */
  readonly check: UploadCheck | undefined;
}

/** Receives all bytes of an upload before it submits the change, so that a slow client never holds a lease. */
export class UploadFile {
  constructor(
    private readonly mutations: Mutations,
    private readonly outcomes: Outcomes,
    private readonly limits: Config,
  ) {}

  async run(requests: AsyncIterable<UploadFileRequest>, context: CallContext) {
    this.mutations.enter();
    const messages = requests[Symbol.asyncIterator]();
    const first = await this.next(messages, context.signal);
    if (first?.part.case !== "header") refuse("header", "must be the first message");
    const header = first.part.value;
    const path = this.checkHeader(header);
    const options = fromOptions(header.options, this.mutations.limits);
    const wanted = { header, path, options, context, check: this.checkOf(path, options, context) };
    await wanted.check?.header(header);
    const chunks = header.explicitEnd ? toExplicitEnd(messages) : messages;
    const result = await (header.uploadId ? this.kept(chunks, wanted) : this.once(chunks, wanted));
    return { result };
  }

  /** Waits until the replica has memory for the buffers of the upload. */
  private reserve({ header, context }: UploadRequest, signal = context.signal): Promise<Disposable> {
    const bufferedBytes = Math.min(this.limits.receiveWindowBytes, Number(header.sizeBytes ?? Infinity));
    return awaitMemory(context.rights.permit(context.caller), "uploads", bufferedBytes, signal);
  }

  private checkHeader(header: UploadHeader): FilePath {
    checkVolume(header.volume, this.mutations.volumeName);
    checkMode(header.mode, "header.mode");
    checkUpdateTime(header.updateTime, "header.update_time");
    checkSha256(header.sha256, undefined, header.path, "header.sha256");
    if (header.sizeBytes !== undefined) checkPosition(header.sizeBytes, "header.size_bytes");
    checkRequestId(header.uploadId, "header.upload_id");
    checkPosition(header.replayBytes, "header.replay_bytes");
    const path = canonicalPath(header.path, "header.path");
    requireEnd(header);
    return path;
  }

  private checkOf(path: FilePath, { requestId }: Options, { caller, signal }: CallContext): UploadCheck | undefined {
    const { contents } = this.mutations;
    const rules = contents?.rules.at(path);
    if (!contents || !rules) return undefined;
    const request = { requestId, identity: caller.identity };
    return new UploadCheck(rules, (error) => contents.isExcused(error, request, path), { ...caller, signal });
  }

  /** An upload without an id. Its bytes are dropped when the stream breaks. */
  private async once(messages: Messages, wanted: UploadRequest): Promise<MutationResult> {
    const { header, path, options, context } = wanted;
    using _drawn = await this.reserve(wanted);
    await using upload = this.mutations.uploads.begin();
    for (;;) {
      const message = await this.next(messages, context.signal);
      if (!message) break;
      const { data, crc32c: crc } = this.checkChunk(message, upload.sizeBytes, path);
      await allOf([wanted.check?.chunk(data, upload.sizeBytes), upload.write(data, crc)]);
      release(data, upload, wanted.check);
    }
    const wantedBytes = header.sizeBytes;
    if (wantedBytes !== undefined && BigInt(upload.sizeBytes) !== wantedBytes)
      throw new ChecksumMismatchError({ field: "header.size_bytes", path });
    const source = await nextStage("upload.finish", () => upload.finish());
    checkSha256(header.sha256, source.sha256, path, "header.sha256");
    await wanted.check?.end(source.sha256);
    const intent = writeOf(wanted, source);
    return await this.mutations.run(intent, options, context);
  }

  /** An upload with an id. Its bytes are kept when the stream breaks, and another stream can go on from there. */
  private async kept(messages: Messages, wanted: UploadRequest): Promise<MutationResult> {
    const { header, path, context } = wanted;
    const { uploads } = this.mutations;
    // A replica that drains ends these uploads at once, so that clients can resume them at another replica.
    const signal = AbortSignal.any([context.signal, uploads.leaving]);
    const uploadId = ownedId(context.caller.identity, header.uploadId);
    const identity = { volume: this.mutations.volumeName, path, uploadId, replayBytes: Number(header.replayBytes) };
    // A probe must not wait for memory: the uploads that have it may be waiting for the answers to their probes.
    const begun = identity.replayBytes > 0 ? await uploads.keptBytes(identity) : undefined;
    using drawn = begun?.sizeBytes ? undefined : await this.reserve(wanted, signal);
    const message = await this.firstOf(messages, () => uploads.keptBytes(identity), signal);
    const first = message && this.checkChunk(message, undefined, path);
    if (begun?.sizeBytes && first && isProbe(first)) throw refusalOf(wanted, first, begun);
    // Check the offset before calling `resume`, because `resume` takes the upload away from any other stream. A client
    // may open a stream only to learn from this error how many bytes are stored. Such a query must not interrupt a
    // stream that is still sending.
    const refusal = refusalOf(wanted, first, await uploads.keptBytes(identity));
    if (refusal) return await this.earlier(wanted, refusal);
    using _drawn = drawn ? undefined : await this.reserve(wanted, signal);
    return await uploads.resume(identity, context.rights.permit(context.caller), signal, async (upload) => {
      // Checked again: another stream may have changed the upload meanwhile.
      const late = refusalOf(wanted, first, upload);
      if (late) throw late;
      try {
        await wanted.check?.held(() => upload.read());
        if (first) await this.receive(messages, first, upload, wanted, signal);
        return await this.commit(upload, wanted);
      } catch (error) {
        // Discard the rejected bytes. Otherwise a retry with corrected content would fail, because it differs from
        // them.
        if (error instanceof ContentRejectedError) upload.drop();
        throw error;
      }
    });
  }

  /** The message after the header. A client that resumes gets time to digest the kept part of its source. */
  private async firstOf(messages: Messages, kept: () => Promise<KeptBytes>, signal: AbortSignal) {
    let pending: ReturnType<Messages["next"]> | undefined;
    const first: Messages = { next: () => (pending ??= messages.next()) };
    try {
      return await this.next(first, signal);
    } catch (error) {
      if (!(error instanceof LimitExceededError)) throw error;
      const moreMs = Math.min(REREAD_MS_MAX, Math.floor((await kept()).sizeBytes / REREAD_BYTES_PER_MS));
      if (moreMs === 0) throw error;
      return await nextMessage(first, moreMs, signal);
    }
  }

  private async receive(
    messages: Messages,
    first: ContentChunk,
    upload: KeptUpload,
    { header, path, check }: UploadRequest,
    signal: AbortSignal,
  ): Promise<void> {
    for (let chunk: ContentChunk | undefined = first; chunk; ) {
      if (header.sizeBytes !== undefined && chunk.offset + BigInt(chunk.data.length) > header.sizeBytes) {
        upload.drop();
        throw new ChecksumMismatchError({ field: "header.size_bytes", path });
      }
      const offset = Number(chunk.offset);
      await allOf([upload.write(chunk.data, offset, chunk.crc32c), check?.chunk(chunk.data, offset)]);
      release(chunk.data, upload, check);
      const message = await this.next(messages, signal);
      chunk = message && this.checkChunk(message, upload.nextOffset, path);
    }
    // This stream ended at an offset below the number of bytes that earlier streams have stored. Without a declared
    // size, either of the two could be the end of the file, so fail.
    if (header.sizeBytes === undefined && (upload.nextOffset ?? 0) < upload.sizeBytes)
      throw upload.gap(upload.nextOffset ?? 0);
  }

  private async commit(upload: KeptUpload, wanted: UploadRequest): Promise<MutationResult> {
    const { header, path, options, context } = wanted;
    const sizeBytes = header.sizeBytes === undefined ? upload.sizeBytes : Number(header.sizeBytes);
    if (upload.sizeBytes < sizeBytes)
      throw new UploadIncompleteError({ path, sizeBytes, uploadOffset: upload.sizeBytes });
    const source = await nextStage("upload.finish", () => upload.finish());
    const digestIsWrong = header.sha256.length > 0 && !sameBytes(header.sha256, source.sha256);
    if (upload.sizeBytes > sizeBytes || digestIsWrong) {
      upload.drop();
      throw new ChecksumMismatchError({ field: digestIsWrong ? "header.sha256" : "header.size_bytes", path });
    }
    await wanted.check?.end(source.sha256);
    const intent = writeOf(wanted, source);
    // Check the precondition before submitting the change. The write pipeline checks it too, but consumes the uploaded
    // file even if the check fails. Failing here keeps the file, so that a retry need not upload it again.
    const refusal = await this.refusalByPrecondition(wanted);
    if (refusal) {
      const earlier = await this.earlier(wanted, refusal, source.sha256);
      upload.drop();
      return earlier;
    }
    try {
      const result = await this.mutations.run(intent, options, context);
      if (!options.validateOnly || header.replayBytes > 0n) upload.drop();
      return result;
    } catch (failure) {
      throw await upload.explain(failure);
    }
  }

  private async refusalByPrecondition({ path, options }: UploadRequest): Promise<unknown> {
    if (!isConditional(options.precondition)) return undefined;
    try {
      checkCondition({ path, precondition: options.precondition }, await this.mutations.files.peek(path));
      return undefined;
    } catch (error) {
      if (error instanceof PreconditionFailedError || error instanceof AlreadyExistsError) return error;
      throw error;
    }
  }

  /**
   * Returns the result of an earlier call with this request id that committed, but whose response was lost. The client
   * then need not send the content again. Throws `refusal` if there was no such call. `sha256` is the content's digest,
   * if known.
   */
  private async earlier(wanted: UploadRequest, refusal: unknown, sha256?: Uint8Array): Promise<MutationResult> {
    const { header, path, options, context } = wanted;
    const request = { ...options, identity: context.caller.identity };
    const record = await acrossMove(options.lockWaitMs, context.signal, () => this.outcomes.find(request, path));
    if (!record) throw refusal;
    const content = changeOf(record, path)?.content;
    const known = sha256 ?? (header.sha256.length > 0 ? header.sha256 : content?.sha256);
    const source = { from: "bytes" as const, bytes: new Uint8Array(), sha256: known ?? new Uint8Array() };
    const { precondition } = options;
    const asked = requestSha256([{ ...writeOf(wanted, source), precondition }]);
    const hasSize = header.sizeBytes === undefined || header.sizeBytes === BigInt(content?.sizeBytes ?? -1);
    if (!hasSize || !sameBytes(asked, record.requestSha256))
      throw new RequestIdReusedError({ requestId: options.requestId, operationId: record.operation });
    const receipt = { operation: record.operation, requestId: options.requestId, record, replayed: true };
    return toResult(this.mutations.volumeName, context.traceId, { receipt, timings: [] }, path);
  }

  /** Checks a chunk. `due` is the offset at which it must begin; undefined when it may begin anywhere. */
  private checkChunk(message: UploadFileRequest, due: number | undefined, path: string): ContentChunk {
    if (message.part.case !== "chunk") refuse("chunk", "must be in every message after the first");
    const chunk = message.part.value;
    const { writeBytesMax } = this.mutations.limits;
    if (chunk.data.length > writeBytesMax) refuse("chunk.data", `must be at most ${writeBytesMax} bytes`);
    checkPosition(chunk.offset, "chunk.offset");
    if (due !== undefined && chunk.offset !== BigInt(due))
      refuse("chunk.offset", `is ${chunk.offset}, but the next chunk must begin at ${due}`);
    if (chunk.crc32c !== undefined && chunk.crc32c !== crc32c(chunk.data))
      throw new ChecksumMismatchError({ field: "chunk.crc32c", path });
    return chunk;
  }

  private next<T>(messages: AsyncIterator<T>, signal: AbortSignal): Promise<T | undefined> {
    return nextMessage(messages, this.limits.uploadIdleMs, signal);
  }
}

/** Frees the buffer of a written chunk, unless a content rule or an in-memory upload may still reference it. */
function release(data: Uint8Array, upload: { readonly isInFile: boolean }, check: UploadCheck | undefined): void {
  if (upload.isInFile && !check) free(data);
}

/** The change that the header asks for, with the received bytes as its source. */
const writeOf = ({ header, path }: UploadRequest, source: Source) => ({
  path,
  kind: "WRITE" as const,
  source,
  hasDigest: header.sha256.length > 0,
  mode: header.mode,
  mtimeNs: checkUpdateTime(header.updateTime, "header.update_time"),
});

/** The error for a stream that cannot go on from the bytes that are kept; undefined when it can. */
function refusalOf(
  { header, path }: UploadRequest,
  first: ContentChunk | undefined,
  { sizeBytes: heldBytes, durableBytes }: KeptBytes,
): Error | undefined {
  const { sizeBytes } = header;
  const kept = { path, uploadOffset: heldBytes, durableOffset: durableBytes };
  if (first && isProbe(first)) return new UploadProbedError({ ...kept, offset: Number(first.offset) });
  if (first)
    return first.offset > BigInt(heldBytes)
      ? new UploadOffsetError({ ...kept, offset: checkPosition(first.offset, "chunk.offset") })
      : undefined;
  if (sizeBytes === undefined)
    // A stream with no chunks and no size means an empty file. That contradicts any bytes that are already stored.
    return heldBytes > 0 ? new UploadOffsetError({ ...kept, offset: 0 }) : undefined;
  return sizeBytes > BigInt(heldBytes)
    ? new UploadIncompleteError({
        path,
        sizeBytes: checkPosition(sizeBytes, "header.size_bytes"),
        uploadOffset: heldBytes,
      })
    : undefined;
}

export const uploadFile = ({ mutations, outcomes, limits }: ApiDependencies): Handler<"uploadFile"> => {
  const uploads = new UploadFile(mutations, outcomes, limits);
  return (requests, context) => uploads.run(requests, context);
};
