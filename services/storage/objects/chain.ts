import { Cache } from "../../memory/cache.js";
import { bytesInRecord, type Content, sameBytes } from "../../model/content.js";
import { baseRange, compose, composeAll, isFromBase, keyOf, type RevisionId, type Run } from "../../model/delta.js";
import { ContentCorruptError } from "./corrupt.js";

/** Runs that are shorter are joined, or each line of a log would be a write or a message of its own. */
const CHUNK_BYTES = 256 * 1024;
/** A read of the root passes over so many bytes that it does not need. Beyond them it begins anew. */
const SKIP_BYTES_MAX = 1024 * 1024;

/** Own bytes up to this size stay with their chain. */
const HELD_BYTES_MAX = 256;

/** Finds the contents of revisions, in journals and packs. */
export interface RevisionContents {
  /** As a pack has it, if one has. Undefined for a revision that is gone. Throws ContentCorruptError. */
  find(id: RevisionId): Promise<Content | undefined>;
  isRemoved(id: RevisionId): Promise<boolean>;
}

/** Reads a range of a content that does not borrow. It may report damage only at its end. */
export type RootReader = (root: Content, from: number, to: number) => AsyncIterable<Uint8Array>;

/** A record with own bytes. Only few of them are kept here, since a chain may have many megabytes. */
interface Link {
  readonly id: RevisionId;
  readonly own: Uint8Array | undefined;
}

/** Follows chains, and keeps the last ones. Each change of a file then adds one record to the chain of its base. */
export class DeltaChains {
  private readonly known = new Cache<string, DeltaChain>("chains", {
    unitsOf: ({ runs, root }) => 1 + runs.length + Math.ceil(bytesInRecord(root) / HELD_BYTES_MAX),
  });

  constructor(private readonly contents: RevisionContents) {}

  clear(): void {
    this.known.clear();
  }

  /** `generation` is that of the packs at a look right before. Throws ContentCorruptError. */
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
      // A copy, because a view would keep its whole record.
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
 * The records through which a content in a journal borrows, back to its root: the first lender that an object, a record
 * or a pack has whole. Compaction and retention may outdate a chain at any moment. It then fails, and is followed anew.
 */
class DeltaChain {
  constructor(
    private readonly contents: RevisionContents,
    readonly root: Content,
    /** What they borrow is from the root. */
    readonly runs: readonly Run<Link>[],
    /** The number of records. */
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

  /** Edits keep the order of bytes, so one pass over the root serves all runs that lie near each other. */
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

  /** The checksum of its frame has covered them. */
  private async ownBytes({ id, own }: Link, { offset, length }: Run<unknown>): Promise<Uint8Array> {
    if (own) return own.subarray(offset, offset + length);
    const content = await this.contents.find(id);
    if (!content || !("own" in content.body)) throw missing(id);
    return content.body.own.subarray(offset, offset + length);
  }
}

/** Where the lent runs from `first` on end, or reach their first large gap. */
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
