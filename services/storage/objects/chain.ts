/**
 * Reads contents that journal records store as deltas. A delta is a list of runs, each either a byte range of its base
 * revision or literal bytes. The base may be a delta itself, which forms a chain. The chain ends at its root, the first
 * content that is not a journal delta.
 */
import { Cache } from "../../memory/cache.js";
import { bytesInRecord, type Content, sameBytes } from "../../model/content.js";
import { baseRange, compose, composeAll, isFromBase, keyOf, type RevisionId, type Run } from "../../model/delta.js";
import { ContentCorruptError } from "./corrupt.js";

/**
 * Reads join short runs into chunks of this size. A log file has one run per appended line, and yielding each run
 * separately would cost the consumer one file write or network message per line.
 */
const CHUNK_BYTES = 256 * 1024;
/** The largest gap between two needed ranges of the root that are still fetched by one sequential read. */
const SKIP_BYTES_MAX = 1024 * 1024;

/** A delta's literal bytes are cached with the chain up to this size. */
const HELD_BYTES_MAX = 256;

/** Finds the contents of revisions, in journals and packs. */
export interface RevisionContents {
  /** Prefers the packed form of the content. Undefined for a revision that is gone. Throws ContentCorruptError. */
  find(id: RevisionId): Promise<Content | undefined>;
  isRemoved(id: RevisionId): Promise<boolean>;
}

/** Reads a range of a chain's root. The reader may throw for corruption only after it has yielded all bytes. */
export type RootReader = (root: Content, from: number, to: number) => AsyncIterable<Uint8Array>;

/**
 * One delta of a chain. `own` holds its literal bytes only if they are small, since a chain may total many megabytes.
 */
interface Link {
  readonly id: RevisionId;
  readonly own: Uint8Array | undefined;
}

/**
 * Resolves delta chains and caches recent results. When a file is changed repeatedly, the chain of its previous
 * revision is usually cached, so resolving the new revision reads only one record.
 */
export class DeltaChains {
  private readonly known = new Cache<string, DeltaChain>("chains", {
    unitsOf: ({ runs, root }) => 1 + runs.length + Math.ceil(bytesInRecord(root) / HELD_BYTES_MAX),
  });

  constructor(private readonly contents: RevisionContents) {}

  clear(): void {
    this.known.clear();
  }

  /**
   * Resolves the chain of revision `first`. `generation` is the version of the manifest (the list of packs), and must
   * be freshly read. It is part of the cache key, so that compaction invalidates cached chains. Throws
   * ContentCorruptError.
   */
  async follow(first: RevisionId, sha256: Uint8Array, generation: number): Promise<DeltaChain> {
    const nameOf = (id: RevisionId): string => `${generation} ${id.operation} ${keyOf(id)}`;
    const links: Run<Link>[][] = [];
    let id = first;
    let wanted = sha256;
    let rest = this.known.get(nameOf(id));
    while (!rest) {
      const content = await this.contents.find(id);
      if (!content || !sameBytes(content.sha256, wanted)) throw missing(id);
      if (!("own" in content.body)) {
        rest = new DeltaChain(this.contents, content, baseRange(0, content.sizeBytes), 0);
        break;
      }
      const { own, delta } = content.body;
      // Copy the bytes, because a view would keep the whole journal record in memory.
      const link = { id, own: own.length <= HELD_BYTES_MAX ? new Uint8Array(own) : undefined };
      links.push(delta.runs.map(({ source, offset, length }) => ({ source: source && link, offset, length })));
      [id, wanted] = [delta.deltaBase, delta.baseSha256];
      rest = this.known.get(nameOf(id));
    }
    if (links.length === 0) return rest;
    const chain = new DeltaChain(
      this.contents,
      rest.root,
      composeAll([...links, rest.runs]),
      links.length + rest.links,
    );
    this.known.set(nameOf(first), chain);
    return chain;
  }
}

/**
 * A chain of journal deltas, flattened into one list of runs. Its root is the first delta base that can be read
 * directly from an object, a record or a pack. Compaction and retention may invalidate a chain at any moment; a read
 * then fails, and the caller resolves the chain again.
 */
class DeltaChain {
  constructor(
    private readonly contents: RevisionContents,
    readonly root: Content,
    /** Each run is either literal bytes of one delta or, without a `source`, a range of the root. */
    readonly runs: readonly Run<Link>[],
    /** The number of deltas in the chain. */
    readonly links: number,
  ) {}

  async *read(from: number, to: number, readRoot: RootReader): AsyncGenerator<Uint8Array> {
    let parts: Uint8Array[] = [];
    let partsBytes = 0;
    for await (const part of this.parts(compose(baseRange(from, to), this.runs), readRoot)) {
      parts.push(part);
      partsBytes += part.length;
      if (partsBytes < CHUNK_BYTES) continue;
      yield parts.length === 1 ? part : Buffer.concat(parts);
      [parts, partsBytes] = [[], 0];
    }
    if (partsBytes > 0) yield Buffer.concat(parts);
  }

  /**
   * Yields the bytes of `runs`. Edits never reorder bytes, so the needed ranges of the root ascend, and one sequential
   * read serves all ranges that lie close together.
   */
  private async *parts(runs: readonly Run<Link>[], readRoot: RootReader): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < runs.length; ) {
      const first = runs[at]!;
      if (first.source) {
        yield await this.ownBytes(first.source, runs[at++]!);
        continue;
      }
      let position = first.offset;
      for await (const chunk of readRoot(this.root, position, endOfPass(runs, at))) {
        const end = position + chunk.length;
        for (let run = runs[at]; run && (run.source || run.offset < end); run = runs[++at]) {
          if (run.source) yield await this.ownBytes(run.source, run);
          else yield chunk.subarray(Math.max(0, run.offset - position), run.offset + run.length - position);
          if (!run.source && run.offset + run.length > end) break;
        }
        position = end;
      }
      if (runs[at] && isFromBase(runs[at]!) && runs[at]!.offset <= position)
        throw new ContentCorruptError("the base of a delta is too short");
    }
  }

  /** Reads literal bytes of a delta. The checksum of the journal frame has already verified them. */
  private async ownBytes({ id, own }: Link, { offset, length }: Run<unknown>): Promise<Uint8Array> {
    if (own) return own.subarray(offset, offset + length);
    const content = await this.contents.find(id);
    if (!content || !("own" in content.body)) throw missing(id);
    return content.body.own.subarray(offset, offset + length);
  }
}

/**
 * The offset in the root at which the sequential read that starts at `runs[first]` should end. The read covers the
 * following runs until a gap exceeds `SKIP_BYTES_MAX`.
 */
function endOfPass(runs: readonly Run<unknown>[], first: number): number {
  let end = runs[first]!.offset;
  for (let at = first; at < runs.length; at++) {
    const run = runs[at]!;
    if (!isFromBase(run)) continue;
    if (run.offset > end + SKIP_BYTES_MAX) break;
    end = run.offset + run.length;
  }
  return end;
}

const missing = ({ path, revision }: RevisionId): Error =>
  new ContentCorruptError(`revision ${revision} of ${path}, which holds some of the bytes, is missing`);
