import { LRUCache } from "lru-cache";
import { Cache } from "../../memory/cache.js";
import type { Content } from "../../model/content.js";
import { composeAll, isLent, keyOf, type RevisionId, type Run } from "../../model/loan.js";
import { type Manifest, packsOf } from "../manifest/manifest.js";
import { firstOf, isPackDamage } from "../packs/failures.js";
import { isBorrowed, type PackedBody, type PackRef, type Piece } from "../packs/pack.js";
import { heldIn } from "../packs/packed-change.js";
import type { Packs } from "../packs/packs.js";

/** A block of contents, or a loose object; or, without a pack, a lender whose bytes are not there. */
export interface Place extends Pick<Piece, "object" | "lender"> {
  /** The same for the same block or lender. */
  readonly key: string;
  readonly pack: PackRef | undefined;
  readonly block: number;
}

/** Where all bytes of a packed revision lie. */
export interface Layout {
  /** None of them is lent. */
  readonly runs: readonly Run<Place>[];
  /** Its lender, that one's lender, and so on. */
  readonly lenders: readonly RevisionId[];
  /** The runs of its own body, then those of each lender's. */
  readonly steps: readonly (readonly Run<Place>[])[];
  /** Why the last lender could not be looked up, if that was damage. */
  readonly damage: Error | undefined;
}

export interface PackedRevision {
  readonly pack: PackRef;
  readonly content: Content;
  readonly body: PackedBody;
}

interface Step {
  readonly lender: RevisionId | undefined;
  readonly runs: readonly Run<Place>[];
  readonly damage?: Error;
}

/** Follows loans through the packs of one manifest. */
export class Layouts {
  private readonly steps = new Cache<string, Step>("layouts", { unitsOf: ({ runs }) => 8 + runs.length });

  constructor(
    readonly packs: Packs,
    readonly manifest: Manifest,
  ) {}

  /** Undefined if no pack has that revision with a content. Throws the errors of packs. */
  async find({ operation, path, revision }: RevisionId): Promise<PackedRevision | undefined> {
    return await firstOf(this.packs.hints.likeliest(packsOf(this.manifest, operation), path), async (pack) => {
      const found = await this.packs.find(pack, path, { revision });
      if (found?.record.operation !== operation) return undefined;
      const held = heldIn(found).find((each) => each.revision === revision);
      return held && { pack, content: held.content, body: held.body };
    });
  }

  /** A body that may lie in an object needs its `content`. */
  async of(body: Exclude<PackedBody, "lost">, content?: Content): Promise<Layout> {
    return await this.from(stepOf(body, content));
  }

  async at(id: RevisionId): Promise<Layout> {
    return await this.from(await this.stepAt(id));
  }

  /** The pieces of a body; "lost" if it needs bytes that are. Throws the errors of packs. */
  async piecesOf(body: PackedBody): Promise<readonly Piece[] | "lost"> {
    if (!isBorrowed(body)) return body;
    const { runs, damage } = await this.of(body);
    const pieces = piecesIn(runs);
    if (!pieces && damage) throw damage;
    return pieces ?? "lost";
  }

  private async from(first: Step): Promise<Layout> {
    const lenders: RevisionId[] = [];
    const chain = [first.runs];
    let step = first;
    while (step.lender) {
      lenders.push(step.lender);
      step = await this.stepAt(step.lender);
      chain.push(step.runs);
    }
    return { runs: composeAll(chain), lenders, steps: chain, damage: step.damage };
  }

  private async stepAt(id: RevisionId): Promise<Step> {
    const key = keyOf(id);
    const known = this.steps.get(key);
    if (known) return known;
    const source = { key, pack: undefined, block: 0 };
    let step: Step = { lender: undefined, runs: [{ source, offset: 0, length: Number.MAX_SAFE_INTEGER }] };
    try {
      const found = await this.find(id);
      if (found && found.body !== "lost") step = stepOf(found.body, found.content);
    } catch (error) {
      if (!isPackDamage(error)) throw error;
      step = { ...step, damage: error };
    }
    this.steps.set(key, step);
    return step;
  }
}

function stepOf(body: Exclude<PackedBody, "lost">, lender?: Content): Step {
  const placeOf = (pack: PackRef, block: number): Place => ({ key: `${pack.name}/${block}`, pack, block });
  if (!isBorrowed(body)) {
    const runs = body.map(({ pack, block, offset, length, object }) => ({
      source: object && lender ? { key: object, pack, block, object, lender } : placeOf(pack, block),
      offset,
      length,
    }));
    return { lender: undefined, runs };
  }
  const runs = body.runs.map((run) => ({ ...run, source: isLent(run) ? undefined : placeOf(body.pack, run.source!) }));
  return { lender: body.lender, runs };
}

/** Undefined if some of these bytes are not there. */
export function piecesIn(runs: readonly Run<Place>[]): Piece[] | undefined {
  const pieces: Piece[] = [];
  for (const { source, offset, length } of runs) {
    if (!source?.pack) return undefined;
    const { pack, block, object, lender } = source;
    pieces.push({ pack, block, offset, length, ...(object && lender && { object, lender }) });
  }
  return pieces;
}

/** A reader keeps about twice as many blocks. */
const BLOCKS_KEPT = 16;
const HOPS_MAX = 256;
/** A reader has all runs in memory. The blocks of a large file may add to these. */
const RUNS_MAX = 200_000;

/**
 * Whether a read of a revision has become so slow that the next one should be stored whole: it takes many hops, has
 * tiny runs, or unpacks four times as many blocks as it fills.
 */
export function isScattered({ runs, lenders }: Pick<Layout, "runs" | "lenders">, sizeBytes: number): boolean {
  const runsMax = Math.min(4096 + sizeBytes / 1024, RUNS_MAX + sizeBytes / (128 * 1024));
  if (lenders.length >= HOPS_MAX || runs.length > runsMax) return true;
  const kept = new LRUCache<string, true>({ max: BLOCKS_KEPT });
  let loads = 0;
  for (const { source } of runs) {
    if (kept.get(source!.key)) continue;
    kept.set(source!.key, true);
    loads += 1;
  }
  return loads > HOPS_MAX + sizeBytes / (128 * 1024);
}
