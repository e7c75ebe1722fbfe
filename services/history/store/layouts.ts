/**
 * Works out where the bytes of a packed revision are. A revision is a list of "runs" (byte ranges). In a delta, some
 * runs refer to a base revision, which may be a delta too. Resolving that chain gives "pieces": ranges that can be read
 * directly, from a block of a pack or from a separate content file (an "object").
 */

import { LRUCache } from "lru-cache";
import { Cache } from "../../memory/cache.js";
import type { Content, Digested } from "../../model/content.js";
import { composeAll, isFromBase, keyOf, type RevisionId, type Run } from "../../model/delta.js";
import { type Manifest, spanning } from "../manifest/manifest.js";
import { firstOf, isPackDamage } from "../packs/failures.js";
import { isDelta, type PackedBody, type PackRef, type Piece } from "../packs/pack.js";
import { heldIn } from "../packs/packed-change.js";
import type { Packs } from "../packs/packs.js";
import type { StoredChange } from "../packs/stored-change.js";
import type { Lookup } from "./tree-reader.js";

/** Where a run's bytes are: in a block or an object. Without `pack`, it stands for a delta base that is missing. */
export interface ByteSource extends Pick<Piece, "object" | "deltaBase"> {
  /** Identifies the source: two sources with the same key are the same block, object or missing base. */
  readonly key: string;
  readonly pack: PackRef | undefined;
  readonly block: number;
}

/** Where all bytes of a packed revision lie. */
export interface RevisionLayout {
  /** Fully resolved: no run refers to a delta base. */
  readonly runs: readonly Run<ByteSource>[];
  /** The delta chain, nearest base first. */
  readonly deltaBases: readonly RevisionId[];
  /** The unresolved runs of the revision, then those of each base. */
  readonly steps: readonly (readonly Run<ByteSource>[])[];
  /** Where the record of each base lies; undefined for one that was not found. */
  readonly places: readonly (RevisionPlace | undefined)[];
  /** Set if the chain ends early because the pack with the next base is damaged. */
  readonly damage: Error | undefined;
}

export interface PackedRevision {
  readonly pack: PackRef;
  readonly content: Content;
  readonly body: PackedBody;
}

/** The pack that has the record of a revision, and the digest of its content. */
export interface RevisionPlace {
  readonly pack: PackRef;
  readonly sha256: Uint8Array;
  readonly isLost: boolean;
}

export interface Step {
  readonly place?: RevisionPlace | undefined;
  readonly deltaBase: RevisionId | undefined;
  readonly runs: readonly Run<ByteSource>[];
  readonly damage?: Error;
}

/** Longer chains are rare, and are followed one by one from there. */
const HOPS_AHEAD_MAX = 8;

/** Resolves delta chains through the packs of one manifest. */
export class Layouts {
  private readonly steps = new Cache<string, Step>("layouts", { unitsOf: ({ runs }) => 10 + runs.length });

  constructor(
    readonly packs: Packs,
    readonly manifest: Manifest,
  ) {}

  /** Undefined if no pack has that revision with a content. Throws pack errors. */
  async find(id: RevisionId): Promise<PackedRevision | undefined> {
    const found = await this.findStored(id);
    const held = found && heldIn(found.decode()).find(({ revision }) => revision === id.revision);
    return held && { pack: found.pack, content: held.content, body: held.body };
  }

  /** The change that has made a revision. Throws pack errors. */
  findStored({ operation, path, revision }: RevisionId): Promise<StoredChange | undefined> {
    const likely = this.packs.hints.likeliest(this.manifest.packs, path, spanning(operation));
    return firstOf(likely, async (pack) => {
      const found = await this.packs.findStored(pack, path, { revision });
      return found?.operation === operation ? found : undefined;
    });
  }

  /** Resolves `body`. Pass `content` if the bytes may be in an object, since its digest is needed to verify them. */
  async of(body: Exclude<PackedBody, "lost">, content?: Content): Promise<RevisionLayout> {
    return await this.from(stepOf(body, content));
  }

  /** `place` is that of the revision itself, and undefined if no pack has it with a content. */
  async at(id: RevisionId): Promise<RevisionLayout & { readonly place: RevisionPlace | undefined }> {
    const step = await this.stepAt(id);
    return { place: step.place, ...(await this.from(step)) };
  }

  /** The pieces of a body; "lost" if any of its bytes are lost. Throws pack errors. */
  async piecesOf(body: PackedBody): Promise<readonly Piece[] | "lost"> {
    if (!isDelta(body)) return body;
    const { runs, damage } = await this.of(body);
    const pieces = piecesIn(runs);
    if (!pieces && damage) throw damage;
    return pieces ?? "lost";
  }

  private async from(first: Step): Promise<RevisionLayout> {
    const deltaBases: RevisionId[] = [];
    const chain = [first.runs];
    const places: (RevisionPlace | undefined)[] = [];
    let step = first;
    while (step.deltaBase) {
      deltaBases.push(step.deltaBase);
      step = this.steps.get(stepKeyOf(step.deltaBase)) ?? (await this.stepAt(step.deltaBase));
      places.push(step.place);
      chain.push(step.runs);
    }
    return { runs: composeAll(chain), deltaBases, steps: chain, places, damage: step.damage };
  }

  /** Only a step that was found is cached, since a repair may bring back a damaged pack under the same manifest. */
  private async stepAt(id: RevisionId): Promise<Step> {
    const known = this.steps.get(stepKeyOf(id));
    if (known) return known;
    try {
      const stored = await this.findStored(id);
      const step = stored && foundStepOf(stored, id.revision);
      if (step) this.steps.set(stepKeyOf(id), step);
      return step ?? missingStepOf(id);
    } catch (error) {
      if (!isPackDamage(error)) throw error;
      return { ...missingStepOf(id), damage: error };
    }
  }
}

/**
 * `Layouts.piecesOf` within `TreeReader.map`. Undefined unless the chain is short and sound, and all bytes lie in blocks.
 * `onBase` is called for each delta base, with the pack that has its record. A caller that passes the same `begun` to
 * each repetition goes on where it has waited, so its chain may have any length that `isScattered` allows.
 */
export function lookUpPieces(
  lookup: Lookup,
  body: PackedBody,
  onBase?: (id: RevisionId, pack: PackRef) => void,
  begun?: Step[],
): readonly Piece[] | undefined {
  if (body === "lost") return undefined;
  if (!isDelta(body)) return body.some(({ object }) => object) ? undefined : body;
  const chain = begun ?? [];
  if (chain.length === 0) chain.push(stepOf(body));
  for (let id = chain.at(-1)!.deltaBase; id; id = chain.at(-1)!.deltaBase) {
    const step = chain.length <= (begun ? HOPS_MAX - 1 : HOPS_AHEAD_MAX) ? lookUpStep(lookup, id) : undefined;
    if (!step?.place) return undefined;
    onBase?.(id, step.place.pack);
    chain.push(step);
  }
  const pieces = piecesIn(composeAll(chain.map(({ runs }) => runs)));
  return pieces?.some(({ object }) => object) ? undefined : pieces;
}

function lookUpStep(lookup: Lookup, id: RevisionId): Step | undefined {
  const stored = lookup.find(id);
  return stored && foundStepOf(stored, id.revision);
}

/** The operation is part of the key, because a path that was purged uses its revision numbers again. */
const stepKeyOf = (id: RevisionId): string => `${id.operation} ${keyOf(id)}`;

const missingStepOf = (id: Omit<RevisionId, "operation">): Step => ({
  deltaBase: undefined,
  runs: [{ source: { key: keyOf(id), pack: undefined, block: 0 }, offset: 0, length: Number.MAX_SAFE_INTEGER }],
});

/** Undefined if the revision has no content. */
function foundStepOf(stored: StoredChange, revision: number): Step | undefined {
  const { content, body } = stored.revisions.find((each) => each.revision === revision) ?? {};
  if (!content || !body) return undefined;
  const { deltaBase, runs } = body === "lost" ? missingStepOf({ path: stored.path, revision }) : stepOf(body, content);
  return { deltaBase, runs, place: { pack: stored.pack, sha256: content.sha256, isLost: body === "lost" } };
}

/** The runs of a body, of which those from its delta base are not resolved yet. */
export function stepOf(body: Exclude<PackedBody, "lost">, deltaBase?: Digested): Step {
  const locationOf = (pack: PackRef, block: number): ByteSource => ({ key: `${pack.name}/${block}`, pack, block });
  if (!isDelta(body)) {
    const runs = body.map(({ pack, block, offset, length, object }) => ({
      source: object && deltaBase ? { key: object, pack, block, object, deltaBase } : locationOf(pack, block),
      offset,
      length,
    }));
    return { deltaBase: undefined, runs };
  }
  const runs = body.runs.map((run) => ({
    source: isFromBase(run) ? undefined : locationOf(body.pack, run.source!),
    offset: run.offset,
    length: run.length,
  }));
  return { deltaBase: body.deltaBase, runs };
}

/** Converts resolved runs to pieces. Undefined if any run belongs to a missing base. */
export function piecesIn(runs: readonly Run<ByteSource>[]): Piece[] | undefined {
  const pieces: Piece[] = [];
  for (const { source, offset, length } of runs) {
    if (!source?.pack) return undefined;
    const { pack, block, object, deltaBase } = source;
    pieces.push({ pack, block, offset, length, ...(object && deltaBase && { object, deltaBase }) });
  }
  return pieces;
}

/** The cache size that `isScattered` simulates. A real reader caches about twice as many blocks. */
const BLOCKS_KEPT = 16;
export const HOPS_MAX = 256;
/**
 * The most runs in a revision, since a reader holds them all in memory. `isScattered` allows more for large files,
 * because each block boundary also starts a run.
 */
const RUNS_MAX = 200_000;

/**
 * Whether a revision is so slow to read that the next revision should be stored whole instead of as a delta. That is so
 * if its delta chain is too long, or it has too many runs. It is also so if a read would decompress about four times as
 * many blocks as the content would fill.
 */
export function isScattered(
  { runs, deltaBases }: Pick<RevisionLayout, "runs" | "deltaBases">,
  sizeBytes: number,
): boolean {
  const runsMax = Math.min(4096 + sizeBytes / 1024, RUNS_MAX + sizeBytes / (128 * 1024));
  if (deltaBases.length >= HOPS_MAX || runs.length > runsMax) return true;
  if (runs.length <= HOPS_MAX) return false;
  const kept = new LRUCache<string, true>({ max: BLOCKS_KEPT });
  let loads = 0;
  for (const { source } of runs) {
    if (kept.get(source!.key)) continue;
    kept.set(source!.key, true);
    loads += 1;
  }
  return loads > HOPS_MAX + sizeBytes / (128 * 1024);
}
