/**
 * Finds the bytes and attributes for the new files of a large transaction. They come from the client's upload, from a
 * live file, or from a revision in the history. A `Unit` is the change of one path.
 */
import { RevisionCorruptError } from "../errors/index.js";
import { isDelta, type PackedBody } from "../history/packs/pack.js";
import type { LocatedChange } from "../history/store/tree-reader.js";
import { eachOf } from "../model/async/each.js";
import { metadataOf } from "../model/attributes/file-metadata.js";
import type { Content } from "../model/content.js";
import type { RevisionId } from "../model/delta.js";
import type { LargeChange, SentRange } from "../model/large-change.js";
import type { OperationId } from "../model/operation.js";
import type { Copied, Source } from "../model/operation-request.js";
import type { FilePath } from "../model/paths/path.js";
import { freeBuffer, spend } from "../model/spent-buffers.js";
import { unknownKind } from "../model/unknown-kind.js";
import { ContentCorruptError, ownerOf } from "../storage/objects/store.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import { readLive } from "../write/pipeline/filling.js";
import { BUFFERED_BYTES_MAX, type CurrentFile, isExternal, isHeadOf, type TreeBase } from "./bases.js";
import type { TreeDependencies } from "./dependencies.js";
import type { Unit } from "./survey.js";

/** Uploaded contents that lie at most this far apart in the upload are fetched by one read. */
const GAP_BYTES_MAX = 4096;
const RANGES_PARALLEL = 8;

export type ByteChunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Where the bytes of a new file come from. */
export interface FileSource extends Partial<Pick<Content, "sha256" | "sizeBytes">> {
  readonly attributes: Copied["attributes"];
  /** An older revision with the same bytes, which retention may remove at any time. */
  readonly earlier?: RevisionId | undefined;
  /** Where a pack has the bytes of `earlier`, if that is known already. */
  readonly earlierBody?: PackedBody | undefined;
  /** A live file with the same bytes, whose blocks the new file may share. */
  readonly live?: FilePath;
  /** The whole content, if it is in memory. */
  readonly bytes?: Uint8Array | undefined;
  read(): ByteChunks;
  /** As `read`, but without verifying the digest. For a caller that checks the written file against `sha256` anyway. */
  readonly readUndigested?: (() => ByteChunks) | undefined;
}

/** Finds the contents that the paths of a transaction get. */
export class ContentSources {
  constructor(
    private readonly dependencies: TreeDependencies,
    private readonly change: LargeChange,
  ) {}

  /** Reads the uploaded contents of `units`, coalescing adjacent ranges. Disposing of `held` frees the buffers. */
  async sentFor(units: readonly Unit[], held: AsyncDisposableStack): Promise<Map<Unit, Uint8Array>> {
    const all = units.flatMap((unit) => {
      const sent = unit.intent.source;
      return sent?.from === "sent" && sent.sizeBytes > 0 ? [{ unit, sent }] : [];
    });
    const ranges: { offset: number; end: number; within: { unit: Unit; sent: SentRange }[] }[] = [];
    for (const each of all.sort((left, right) => left.sent.offset - right.sent.offset)) {
      const { offset, sizeBytes } = each.sent;
      if (offset > (ranges.at(-1)?.end ?? -Infinity) + GAP_BYTES_MAX) ranges.push({ offset, end: 0, within: [] });
      const range = ranges.at(-1)!;
      range.end = Math.max(range.end, offset + sizeBytes);
      range.within.push(each);
    }
    const found = new Map<Unit, Uint8Array>();
    await eachOf(ranges, RANGES_PARALLEL, async ({ offset, end, within }) => {
      const sizeBytes = end - offset;
      const bytes = await inOneBuffer(this.change.read?.({ offset, sizeBytes }) ?? [], sizeBytes, held);
      for (const { unit, sent } of within)
        found.set(unit, bytes.subarray(sent.offset - offset, sent.offset - offset + sent.sizeBytes));
    });
    return found;
  }

  /** Reads the packed records of the revisions that `units` restore, and their delta chains, in one batch. */
  async revisionsFor(units: readonly Unit[]): Promise<Map<Unit, LocatedChange | undefined>> {
    const { archive } = this.dependencies;
    const ids = units.map(({ base, intent: { source } }) =>
      source?.from === "revision" && source.operation && !isHeadBy(base, source)
        ? { operation: source.operation, path: source.path, revision: source.revision }
        : undefined,
    );
    if (!ids.some(Boolean)) return new Map();
    const found = await archive.reader().changes(ids);
    await archive
      .layoutsOf()
      .readAhead(found.flatMap((each) => (each && isDelta(each.body) ? each.body.deltaBase : [])));
    return new Map(units.map((unit, at) => [unit, found[at]]));
  }

  /**
   * The source of one unit's new file. `holding` is the content of `origin`, the live file that is moved or copied.
   * `sent` and `packed` are what `sentFor` and `revisionsFor` have read for the unit.
   */
  async of(
    { intent, base, origin }: Unit,
    holding: CurrentFile | undefined,
    sent?: Uint8Array,
    packed?: LocatedChange,
  ): Promise<FileSource> {
    const { source } = intent;
    if (origin && holding) {
      const { content } = holding;
      const isByEtag = source?.from === "held" && source.precondition.etag !== undefined;
      const bytes = holding.bytes ?? (isByEtag ? await this.packedBytesOf(origin, content) : undefined);
      const { sha256, sizeBytes } = content;
      const read = () => (bytes ? [bytes] : readLive(this.dependencies.volume, origin.path, sizeBytes));
      return { sha256, sizeBytes, attributes: content, live: origin.path, bytes, read };
    }
    if (!source) return NO_CONTENT;
    switch (source.from) {
      case "sent": {
        const { sha256, sizeBytes } = source;
        const read = () => (sent ? [sent] : (this.change.read?.(source) ?? []));
        return { sha256, sizeBytes, attributes: await this.replacedBy(base), bytes: sent, read };
      }
      case "revision":
        return await this.revision(base, source, packed);
      case "copy": {
        const { content, revision = source.revision, operation, attributes, read } = await source.open();
        return content
          ? this.stored(base, content, { path: source.path, revision }, operation && { operation, body: undefined })
          : { attributes: attributes ?? (await this.replacedBy(base)), read };
      }
      case "held":
      case "base":
      case "link":
      case "path":
        return NO_CONTENT;
      default:
        return unknownKind(source, "from");
    }
  }

  /**
   * The bytes of a small, unchanged file from the history. On a network volume, opening each live file would cost round
   * trips, while one block of a pack serves many. Undefined if the live file must be read, also after any damage.
   */
  private async packedBytesOf(origin: TreeBase, content: Content): Promise<Uint8Array | undefined> {
    const { volume, store } = this.dependencies;
    if (volume.kind === "local" || isExternal(origin) || content.sizeBytes > BUFFERED_BYTES_MAX) return undefined;
    return await inOneBuffer(store.read(content), content.sizeBytes).catch(() => undefined);
  }

  /**
   * The source for a file that is restored from a revision. It reads the revision's packed record, which also says
   * where the bytes are (`earlierBody`), and so saves a later lookup. If the revision is the path's newest, as when a
   * lost file is restored, `base` already has that record.
   */
  private async revision(
    base: TreeBase,
    source: Source & { from: "revision" },
    packed: LocatedChange | undefined,
  ): Promise<FileSource> {
    const { operation, path, revision } = source;
    const { archive } = this.dependencies;
    const found = isHeadBy(base, source)
      ? base.head
      : (packed ?? (operation && (await archive.changeAt({ operation, path, revision }).catch(ignoreDamage))));
    const content = found && found.change.revision === revision ? found.change.content : undefined;
    if (!operation || !found || !content) return this.stored(base, await source.find(), { path, revision });
    return this.stored(base, content, { path, revision }, { operation, body: found.body });
  }

  private stored(
    base: TreeBase,
    content: Content,
    id: Omit<RevisionId, "operation">,
    known?: { readonly operation: OperationId; readonly body: PackedBody | undefined },
  ): FileSource {
    const { sha256, sizeBytes, body } = content;
    const packedBy = () => ("object" in body && body.packed ? ownerOf(body.object)?.operation : undefined);
    const operation = known?.operation ?? (isHeadOf(base, id, content) ? base.head?.record.operation : packedBy());
    const { store } = this.dependencies;
    return {
      sha256,
      sizeBytes,
      attributes: content,
      earlier: operation && { operation, path: id.path, revision: id.revision },
      earlierBody: known?.body,
      read: () => ofRevision(store.read(content), id),
      readUndigested: () => ofRevision(store.readUndigested(content), id),
    };
  }

  /** The attributes that a write inherits from the file that it replaces. A replaced link supplies none. */
  private async replacedBy(base: TreeBase): Promise<FileSource["attributes"]> {
    const { volume } = this.dependencies;
    if (base.stat?.type !== "file") return undefined;
    if (!isExternal(base)) return base.head?.change.content;
    await using live = await volume.locate(base.path);
    return metadataOf(base.stat, await volume.extended(live));
  }
}

const isHeadBy = ({ path, head }: TreeBase, source: Source & { from: "revision" }): boolean =>
  path === source.path && head?.record.operation === source.operation;

/** Rethrows a corrupt content as RevisionCorruptError, which names the revision. */
async function* ofRevision(chunks: AsyncIterable<Uint8Array>, id: Omit<RevisionId, "operation">) {
  try {
    yield* chunks;
  } catch (error) {
    throw error instanceof ContentCorruptError ? new RevisionCorruptError({ ...id, where: error.where }, error) : error;
  }
}

const joined = (parts: readonly Uint8Array[]): Uint8Array => (parts.length === 1 ? parts[0]! : Buffer.concat(parts));

/**
 * Copies chunks of `sizeBytes` in total into one buffer, which is freed when `held` is disposed of. Keeping the chunks
 * themselves would promote them to V8's old generation, where they are collected late. The size is not checked here,
 * because the new file's digest is verified later.
 */
async function inOneBuffer(chunks: ByteChunks, sizeBytes: number, held?: AsyncDisposableStack): Promise<Uint8Array> {
  let all: Uint8Array | undefined;
  let filled = 0;
  for await (const chunk of chunks) {
    const some = chunk.subarray(0, sizeBytes - filled);
    if (!all && some.length < sizeBytes) {
      all = Buffer.allocUnsafeSlow(sizeBytes);
      held?.adopt(all, freeBuffer);
    }
    if (all) {
      all.set(some, filled);
      spend(some.length);
    } else all = some;
    filled += some.length;
  }
  return all?.subarray(0, filled) ?? new Uint8Array();
}

/**
 * Returns `given` with its content loaded into `bytes`. A content above `bytesMax` is not loaded. The result's `read`
 * then still yields the whole content, including any chunks that this function has consumed.
 */
export async function gathered(given: FileSource, bytesMax: number, held?: AsyncDisposableStack): Promise<FileSource> {
  const { readUndigested, sizeBytes = Infinity } = given;
  if (readUndigested)
    return sizeBytes > bytesMax ? given : { ...given, bytes: await inOneBuffer(readUndigested(), sizeBytes, held) };
  const chunks = given.read();
  const rest = Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]();
  const parts: Uint8Array[] = [];
  for (let readBytes = 0; readBytes <= bytesMax; ) {
    const next = await rest.next();
    if (next.done) {
      const bytes = joined(parts);
      return { ...given, bytes, read: () => [bytes] };
    }
    parts.push(next.value);
    readBytes += next.value.length;
  }
  const read = async function* () {
    try {
      yield* parts;
      for (let next = await rest.next(); !next.done; next = await rest.next()) yield next.value;
    } finally {
      await rest.return?.();
    }
  };
  return { ...given, read };
}

const NO_CONTENT: FileSource = { attributes: undefined, read: () => [] };
