/**
 * Finds the bytes and attributes for the new files of a large transaction. They come from the client's upload, from a
 * live file, or from a revision in the history. A `Unit` is the change of one path.
 */

import { RevisionCorruptError } from "../errors/index.js";
import type { PackedBody } from "../history/packs/pack.js";
import { type ChangeWithCopy, changesWithCopies, type PackedCopy } from "../history/store/packed-copies.js";
import { metadataOf } from "../model/attributes/file-metadata.js";
import type { Content } from "../model/content.js";
import type { RevisionId } from "../model/delta.js";
import type { LargeChange, SentRange } from "../model/large-change.js";
import type { OperationId } from "../model/operation.js";
import type { Copied, Source } from "../model/operation-request.js";
import type { FilePath } from "../model/paths/path.js";
import { unknownKind } from "../model/unknown-kind.js";
import { ContentCorruptError, ownerOf } from "../storage/objects/store.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import { readLive } from "../write/pipeline/filling.js";
import { type CurrentFile, isExternal, isHeadOf, type TreeBase } from "./bases.js";
import type { TreeDependencies } from "./dependencies.js";
import type { Unit } from "./survey.js";

export type ByteChunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Where the bytes of a new file come from. */
export interface FileSource extends Partial<Pick<Content, "sha256" | "sizeBytes">> {
  readonly attributes: Copied["attributes"];
  /** An older revision with the same bytes, which retention may remove at any time. */
  readonly earlier?: RevisionId | undefined;
  /** Where a pack has the bytes of `earlier`, if that is known already. */
  readonly earlierBody?: PackedBody | undefined;
  /** Where the packs have the bytes of `earlier` or of `live`, if a batch has found that. */
  readonly copy?: PackedCopy | undefined;
  /** Where the upload has the bytes. */
  readonly range?: SentRange;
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

  /** The records of the revisions that `units` restore, unless their bases have them. */
  async recordsFor(units: readonly Unit[]): Promise<(ChangeWithCopy | undefined)[]> {
    const ids = units.map(({ base, intent: { source } }) =>
      source?.from === "revision" && source.operation && !isHeadBy(base, source)
        ? { operation: source.operation, path: source.path, revision: source.revision }
        : undefined,
    );
    return ids.some(Boolean) ? await changesWithCopies(this.dependencies.archive.reader(), ids) : [];
  }

  /**
   * The source of one unit's new file. `holding` is the content of `origin`, the live file that is moved or copied.
   * `packed` is what `recordsFor` has read for the unit.
   */
  async of({ intent, base, origin }: Unit, holding?: CurrentFile, packed?: ChangeWithCopy): Promise<FileSource> {
    if (origin && holding) {
      const { content, bytes } = holding;
      const { sha256, sizeBytes } = content;
      const read = () => (bytes ? [bytes] : readLive(this.dependencies.volume, origin.path, sizeBytes));
      const copy = isExternal(origin) ? undefined : origin.head?.copy;
      return { sha256, sizeBytes, attributes: content, copy, live: origin.path, bytes, read };
    }
    const { source } = intent;
    if (!source) return NO_CONTENT;
    switch (source.from) {
      case "sent": {
        const { sha256, sizeBytes } = source;
        const attributes = base.stat && (await this.replacedBy(base));
        return { sha256, sizeBytes, attributes, range: source, read: () => this.read(source) };
      }
      case "revision": {
        const { operation, path, revision } = source;
        const { archive } = this.dependencies;
        const found = isHeadBy(base, source)
          ? base.head
          : (packed ?? (operation && (await archive.changeAt({ operation, path, revision }).catch(ignoreDamage))));
        const content = found && found.change.revision === revision ? found.change.content : undefined;
        return found && content
          ? this.stored(base, content, source, found)
          : this.stored(base, await source.find(), source);
      }
      case "copy": {
        const { content, revision = source.revision, operation, attributes, read } = await source.open();
        return content
          ? this.stored(base, content, { path: source.path, revision }, operation && { record: { operation } })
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

  /** Reads a range of the upload, which may span several files. */
  read(range: Pick<SentRange, "offset" | "sizeBytes">): ByteChunks {
    return this.change.read?.(range) ?? [];
  }

  private stored(
    base: TreeBase,
    content: Content,
    { path, revision }: Omit<RevisionId, "operation">,
    known?: { readonly record: { readonly operation: OperationId } } & Partial<Pick<ChangeWithCopy, "body" | "copy">>,
  ): FileSource {
    const id = { path, revision };
    const { sha256, sizeBytes, body } = content;
    const packedBy = () => ("object" in body && body.packed ? ownerOf(body.object)?.operation : undefined);
    const operation =
      known?.record.operation ?? (isHeadOf(base, id, content) ? base.head?.record.operation : packedBy());
    const { store } = this.dependencies;
    return {
      sha256,
      sizeBytes,
      attributes: content,
      earlier: operation && { operation, path, revision },
      earlierBody: known?.body,
      copy: known?.copy,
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

/**
 * For a source of unknown size, which can be read only once: returns `given` with its content in `bytes`. A content
 * above `bytesMax` is not loaded. The result's `read` then still yields all of it.
 */
export async function buffered(given: FileSource, bytesMax: number): Promise<FileSource> {
  const chunks = given.read();
  const rest = Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]();
  const parts: Uint8Array[] = [];
  for (let readBytes = 0; readBytes <= bytesMax; ) {
    const next = await rest.next();
    if (next.done) {
      const bytes = Buffer.concat(parts);
      return { ...given, sizeBytes: bytes.length, bytes, read: () => [bytes] };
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
