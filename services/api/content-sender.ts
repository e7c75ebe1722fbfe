import { createHash, type Hash, hash } from "node:crypto";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { crc32c } from "@node-rs/crc32";
import {
  type ContentChunk,
  type ContentHeader,
  ContentHeaderSchema,
  type ContentTrailer,
  OwnershipSchema,
} from "#gen/common_pb.js";
import { awaitMemory } from "../admission/call-memory.js";
import { OWN_WORK } from "../admission/shares.js";
import { LinkRevisionError, RevisionCorruptError } from "../errors/index.js";
import { SELINUX, selinuxTypeOf } from "../model/attributes/xattrs.js";
import { sameBytes } from "../model/content.js";
import type { RevisionInfo } from "../model/file-info.js";
import type { FilePath } from "../model/paths/path.js";
import { spelled } from "../model/paths/spelling.js";
import { markSingleUse } from "../model/spent-buffers.js";
import type { Files } from "../read/query/files.js";
import { ChangedDuringReadError, LiveBytes } from "../read/query/live-bytes.js";
import type { Revisions } from "../read/query/revisions.js";
import type { Export } from "../restore/tar/exports.js";
import { ContentCorruptError, type Store } from "../storage/objects/store.js";
import type { Ownership } from "../volume/default-ownership.js";
import type { Several } from "./grpc/answer-stream.js";
import { canonicalPath, checkPosition, refuse } from "./grpc/fields.js";
import { toFileInfo, toRevision } from "./grpc/messages.js";

/** The largest read that is served without reserving memory from the download budget. */
const SHORT_BYTES_MAX = 64 * 1024;

/** One message of a download: the oneof that ReadFile and ReadRevision share. */
export interface DownloadMessage {
  part:
    | { case: "header"; value: ContentHeader }
    | { case: "chunk"; value: Omit<ContentChunk, "$typeName"> }
    | { case: "trailer"; value: Omit<ContentTrailer, "$typeName"> };
}

/**
 * The call that a download serves. Its `signal` is a getter that creates the AbortSignal on first use. Passing the
 * whole call around saves that cost for short reads, which never use the signal.
 */
type Call = { readonly signal: AbortSignal };

interface Range {
  readonly path: FilePath;
  readonly offset: number;
  /** The most bytes to read; 0 reads to the end. */
  readonly limit: number;
  /** Cancelling this call aborts a wait for memory. */
  readonly call?: Call;
}

/** Reads and checks the range that a request asks for. */
export const rangeOf = (request: { path: string; offset: bigint; limit: bigint }, call: Call): Range => ({
  path: canonicalPath(request.path),
  offset: checkPosition(request.offset, "offset"),
  limit: checkPosition(request.limit, "limit"),
  call,
});

/** Sends contents as header, chunks and trailer. A stream that was cut off or is damaged has no trailer (I9). */
export class ContentSender {
  constructor(
    private readonly volumeName: string,
    private readonly files: Files,
    private readonly revisions: Revisions,
    private readonly store: Store,
    private readonly defaultOwnership?: Ownership,
  ) {}

  private headerOf(fields: MessageInitShape<typeof ContentHeaderSchema>): DownloadMessage {
    const value = create(ContentHeaderSchema, fields);
    if (this.defaultOwnership) value.defaultOwnership = create(OwnershipSchema, this.defaultOwnership);
    return { part: { case: "header", value } };
  }

  async live(range: Range): Promise<Several<DownloadMessage>> {
    return (await this.whole(range)) ?? this.opened(range);
  }

  /**
   * Fast path: all messages for a small live file, to be sent in one write. Undefined if the read must fall back to
   * `opened`.
   */
  private async whole(range: Range): Promise<[DownloadMessage, ...DownloadMessage[]] | undefined> {
    const known = await this.files.whole(range.path);
    if (!known) return undefined;
    const { info, bytes } = known;
    const sha256 = hash("sha256", bytes, "buffer");
    if (!info.sha256 || !sameBytes(sha256, info.sha256)) return undefined;
    const [from, to] = within(range, info.sizeBytes);
    const data = bytes.subarray(from, to);
    return [
      this.headerOf({ file: toFileInfo(this.volumeName, info), offset: BigInt(from), sizeBytes: BigInt(to - from) }),
      ...(data.length > 0 ? [chunkOf(data, from)] : []),
      trailerOf(data.length, data.length === bytes.length ? sha256 : undefined),
    ];
  }

  private async *opened(range: Range): AsyncGenerator<DownloadMessage> {
    const { files, revisions, store } = this;
    const file = await files.open(range.path);
    await using _open = file.handle;
    const { info } = file;
    const [from, to] = within(range, info.sizeBytes);
    yield this.headerOf({
      file: toFileInfo(this.volumeName, info),
      offset: BigInt(from),
      sizeBytes: BigInt(to - from),
    });
    const isWhole = to - from === info.sizeBytes;
    const digest = isWhole && !info.sha256 ? createHash("sha256") : undefined;
    const bytes = new LiveBytes({ files, revisions, store }, file, from, to, markSingleUse);
    const sentBytes = yield* chunksOf(bytes, [from, to], range.call, digest);
    // Another program has truncated a file that is no revision. Clients would take a short download for damage.
    if (sentBytes < to - from) throw new ChangedDuringReadError(range.path);
    yield trailerOf(sentBytes, isWhole ? (info.sha256 ?? digest?.digest()) : undefined);
  }

  async *revision(range: Range, revision: number | RevisionInfo): AsyncGenerator<DownloadMessage> {
    const info = typeof revision === "number" ? await this.revisions.find(range.path, revision) : revision;
    const content = info.content;
    if (!content) refuse("revision", `${info.revision} is a delete and has no content`, "content");
    if (content.link)
      throw new LinkRevisionError({ path: range.path, revision: info.revision, target: spelled(content.link) });
    const [from, to] = within(range, content.sizeBytes);
    yield this.headerOf({
      revision: toRevision(this.volumeName, info),
      revisionOwnership: { ...content.owner, selinuxType: selinuxTypeOf(content.systemXattrs?.[SELINUX]) },
      offset: BigInt(from),
      sizeBytes: BigInt(to - from),
    });
    try {
      const sentBytes = yield* chunksOf(this.store.read(content, from, to - from), [from, to], range.call);
      // Send the stored digest without hashing again, because `store.read` has verified the bytes against it.
      yield trailerOf(sentBytes, from === 0 && to === content.sizeBytes ? content.sha256 : undefined);
    } catch (error) {
      if (!(error instanceof ContentCorruptError)) throw error;
      throw new RevisionCorruptError({ path: range.path, revision: info.revision, where: error.where }, error);
    }
  }

  /** Sends an archive as if it were a file at `path`, so that clients check it like any other download. */
  async *archive(
    path: string,
    { sizeBytes: size, isSizeEstimated, warnings, pointNote, unsteady, chunks, lateWarnings }: Export,
    call: Call,
    skipsDigest: boolean,
    excludeWarnings: string[],
  ): AsyncGenerator<DownloadMessage> {
    const sizeBytes = BigInt(size);
    const marks = { unsteadyPaths: unsteady.first, unsteadyCount: BigInt(unsteady.count) };
    yield this.headerOf({
      file: { volume: this.volumeName, path, sizeBytes },
      sizeBytes,
      sizeEstimated: isSizeEstimated,
      warnings,
      pointNote,
      excludeWarnings,
      ...marks,
    });
    const digest = skipsDigest ? undefined : createHash("sha256");
    const sentBytes = yield* chunksOf(chunks, [0, size], call, digest);
    yield trailerOf(sentBytes, digest?.digest(), lateWarnings());
  }
}

function within({ offset, limit }: Range, sizeBytes: number): [from: number, to: number] {
  const from = Math.min(offset, sizeBytes);
  return [from, limit === 0 ? sizeBytes : Math.min(sizeBytes, from + limit)];
}

/** Returns how many bytes were sent. */
async function* chunksOf(
  source: AsyncIterable<Uint8Array>,
  [from, to]: readonly [number, number],
  call: Call | undefined,
  digest?: Hash,
): AsyncGenerator<DownloadMessage, number> {
  // Reserve memory for the download's buffers. `OWN_WORK` means that the memory is not counted against the caller's
  // identity. That is not needed here, because the setting `readsMax` already limits each caller's downloads.
  using _drawn = to - from > SHORT_BYTES_MAX ? await awaitMemory(OWN_WORK, "downloads", 1, call?.signal) : undefined;
  let offset = from;
  for await (const data of source) {
    digest?.update(data);
    // The chunk may be freed when it is sent.
    const { length } = data;
    yield chunkOf(data, offset);
    offset += length;
  }
  return offset - from;
}

const chunkOf = (data: Uint8Array, offset: number): DownloadMessage => ({
  part: { case: "chunk", value: { data, offset: BigInt(offset), crc32c: crc32c(data) } },
});

/** Builds the last message of a download. A partial read has no `sha256`. */
const trailerOf = (sentBytes: number, sha256: Uint8Array | undefined, warnings: string[] = []): DownloadMessage => ({
  part: {
    case: "trailer",
    value: { sha256: sha256 ?? new Uint8Array(), sizeBytes: BigInt(sentBytes), warnings },
  },
});
