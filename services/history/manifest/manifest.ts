/**
 * The schema of the manifest, the file that lists the live packs and head tables (the index of each path's newest
 * change). A pack holds changes by path, and a "receipt" (a summary record) for each operation. An "incarnation" is one
 * run of a replica, and has its own journal. A "baton" is the file that records which operation owns a path.
 */

import { z } from "zod";
import { checkedText, withChecksum } from "../../model/checksummed.js";
import { isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import { listExpander } from "../../model/patterns/long-excludes.js";
import { FORMAT_VERSION } from "../../storage/protocol/format.js";
import { catalogFrom } from "../catalog/edit.js";
import { StoredCaptures, StoredSnapshot } from "../catalog/records.js";
import { CatalogState, EMPTY_CATALOG } from "../catalog/state.js";
import type { PackKey } from "../packs/keys.js";
import type { ContentFile } from "../packs/pack.js";
import { Policy } from "./policy.js";
import { TreeClaim } from "./tree-claim.js";

const whole = z.number().int().nonnegative();

/**
 * What a pack has from one journal. `first` and `last` bound the sequence numbers in the operation ids. `record` is the
 * journal's own sequence number of the last record in the pack.
 */
const Span = z.object({ first: whole, last: whole, record: whole });
export type Span = z.infer<typeof Span>;

export const joinedSpan = (span: Span, other = span): Span => ({
  first: Math.min(span.first, other.first),
  last: Math.max(span.last, other.last),
  record: Math.max(span.record, other.record),
});

/** An estimate of what has expired in a pack, from retention scans up to `atMs`. A change may be counted twice. */
const PackTally = z.object({ changes: whole, sizeBytes: whole, atMs: z.number() });
export type PackTally = z.infer<typeof PackTally>;

/**
 * The numbers of paths and revisions in a pack. So that sums over packs are right, a path counts only in the pack that
 * holds its revision 1, or records the removal of that revision.
 */
const PackCounts = z.object({ paths: whole, revisions: whole });
export type PackCounts = z.infer<typeof PackCounts>;

/** The earliest and the latest date of some operations. */
const Times = z.object({ earliestMs: z.number(), latestMs: z.number() });
export type Times = z.infer<typeof Times>;

export const widened = (times: Times | undefined, timeMs: number): Times => ({
  earliestMs: Math.min(times?.earliestMs ?? timeMs, timeMs),
  latestMs: Math.max(times?.latestMs ?? timeMs, timeMs),
});

/** The totals of the content packs that a pack refers to, and the ids of the keys that they need. */
const ContentTotals = z.object({ count: whole, sizeBytes: whole, keyIds: z.array(whole) });
export type ContentTotals = z.infer<typeof ContentTotals>;

const ListedPack = z.object({
  name: z.string().regex(/^[0-9A-Z.]+$/),
  sizeBytes: whole,
  sha256: z.string().transform((hex): Uint8Array => Buffer.from(hex, "hex")),
  writtenMs: whole,
  changes: whole,
  /** The sizes of its revisions, added up. */
  logicalBytes: whole,
  receipts: whole,
  /** The time of its newest receipt that still has its request id (idempotency key); 0 for none. */
  requestMs: z.number(),
  /** As `requestMs`, for the receipts of large transactions; undefined if it has none. */
  largeMs: z.number().optional(),
  hasGaps: z.boolean(),
  /** The total size of the contents that are stored outside the pack, in object files (loose.ts). */
  looseBytes: whole.optional(),
  /** Set if the pack refers to content packs (packs/content-pack.ts). */
  contents: ContentTotals.optional(),
  /** Whether the pack has deltas. If false, retention need not open its delta table. */
  hasLoans: z.boolean().optional(),
  /** Lets usage reports avoid opening the pack. */
  counts: PackCounts.optional(),
  /** The time range of its receipts, by which the log of a tree can skip the pack. */
  times: Times.optional(),
  /**
   * Set if the pack is sorted by path, not by path hash. Copied from its header, so that maintenance need not open it.
   */
  isInPathOrder: z.literal(true).optional(),
  expired: PackTally.optional(),
  /** The operations in the pack, by the incarnation that made them. */
  spans: z.record(z.string(), Span),
});
export type ListedPack = z.infer<typeof ListedPack>;

/** The space that a pack takes, with the files that it refers to. */
export const storedBytesOf = ({ sizeBytes, looseBytes = 0, contents }: ListedPack): number =>
  sizeBytes + looseBytes + (contents?.sizeBytes ?? 0);

/** Undefined for no content packs. Keys other than `held` were given up by a repair, and are left out. */
export function totalsOf(packs: readonly ContentFile[], held?: readonly PackKey[]): ContentTotals | undefined {
  const keyIds = [...new Set(packs.flatMap(({ keyId }) => keyId ?? []))];
  const sizeBytes = packs.reduce((sum, pack) => sum + pack.sizeBytes, 0);
  const isHeld = (id: number): boolean => held?.some((key) => key.id === id) ?? true;
  return packs.length > 0 ? { count: packs.length, sizeBytes, keyIds: keyIds.filter(isHeld) } : undefined;
}

const ListedTable = z.object({
  name: z.string().regex(/^[0-9A-Z.]+\.heads$/),
  sizeBytes: whole,
  sha256: ListedPack.shape.sha256,
  entries: whole,
  /** No entry is due for retention before this time, except those superseded by a newer table. */
  dueMs: z.number(),
  /**
   * How many entries retention scans have read needlessly. A scan reschedules a path by writing its entry to a newer
   * table, so the old entry here still looks due, and its block is read by every later scan. A high count triggers a
   * merge, which drops such entries.
   */
  rereads: whole.optional(),
});
export type ListedTable = z.infer<typeof ListedTable>;

const PackedJournal = z.object({
  /** The mark: every record up to here is packed, or did not commit. */
  at: z.object({ sequence: whole, segment: whole, offset: whole }),
  /** The journal is fully packed and will never grow, because its incarnation has ended. */
  isOver: z.boolean(),
  foreignAborts: z.array(z.custom<OperationId>((id) => typeof id === "string" && isOperationId(id))),
});
export type PackedJournal = z.infer<typeof PackedJournal>;

/** The schema rejects unknown fields. A replica that ignored one would write the next manifest without it. */
const Manifest = z.strictObject({
  /**
   * Grows whenever packs, tables or marks change. A pack can be committed only on top of the generation with which its
   * name begins.
   */
  generation: whole,
  packs: z.array(ListedPack),
  /** The head tables, oldest first; undefined until they are built. They change only with the generation. */
  heads: z.array(ListedTable).optional(),
  /** The trees in which retention must check every path (due.ts). */
  dueTrees: z.array(z.object({ path: z.string(), mark: whole })).optional(),
  /** How far each journal is packed, by incarnation. */
  journals: z.record(z.string(), PackedJournal),
  /**
   * The journals of format 1 that are not packed yet. Their records may refer to the content file of any other
   * operation, so retention removes nothing until this list is empty.
   */
  sharing: z.array(z.string()),
  /** Damaged files that nothing removes, by their names below `.safefile/`. */
  keptForRepair: z.array(z.string()),
  /** The number of the newest barrier, a request to all replicas to flush their journals (coordination/barrier.ts). */
  barrier: whole.optional(),
  /**
   * An upper bound on the epochs (fencing tokens) of all deleted batons. New batons start above it. Undefined while the
   * batons of formats 1 and 2 count, until their migration.
   */
  epochFloor: whole.optional(),
  /** The optimistic reservation of cold paths, as prefixes of their hashes (coordination/reservation.ts). */
  offer: z.object({ id: z.string(), paths: z.array(z.string()) }).optional(),
  /** The large transactions under way. */
  claims: z.array(TreeClaim).optional(),
  /**
   * Counts the manifest updates that have purged revisions, or "forgotten" paths by removing their whole history. A
   * replica empties its caches when the count changes.
   */
  erasures: whole.optional(),
  /** Superseded packs that contain forgotten paths. Sweep and repair must not treat their revisions as lost data. */
  forgottenPacks: z.array(z.string()).optional(),
  /**
   * The consistent cut of a snapshot in progress (snapshots/consistent-cuts.ts). `id` is the number of the barrier that
   * has announced the cut. `struck` is the number of a second barrier, set at the moment that the snapshot will show.
   * `spoiled` counts the snapshot's earlier, invalidated attempts.
   */
  instant: z
    .object({ id: whole, incarnation: z.string(), struck: whole.optional(), spoiled: whole.optional() })
    .optional(),
  /** The mode and rights of the volume's root when this manifest was written: an encoded `Parents`, in base64. */
  root: z.string().optional(),
  /**
   * Set while directories above the revisions of earlier formats may lack their rights (capture/engine/old-parents.ts).
   * Those above all paths up to this key of the head tables have them.
   */
  oldParentsAfter: z.string().optional(),
  /** The snapshots and the complete captures. */
  catalog: CatalogState,
  policies: z.array(Policy).readonly(),
  /** Unpacked moves whose policies were already copied to their targets (retention/policy-moves.ts). */
  carriedMoves: z.array(z.string()).optional(),
  pins: z.array(z.object({ path: z.string(), revision: whole })),
  holds: z.array(
    z.object({
      id: z.string(),
      path: z.string(),
      timeMs: z.number(),
      /**
       * A hold protects the revisions that a running restore or export reads. If it reads a snapshot, this is the
       * snapshot's generation.
       */
      generation: whole.optional(),
      incarnation: z.string(),
      takenMs: whole,
    }),
  ),
});
/** Says which packs are live, how far each journal is packed, and what retention has to keep. */
export type Manifest = Readonly<z.infer<typeof Manifest>>;

export const EMPTY: Manifest = {
  generation: 0,
  packs: [],
  journals: {},
  sharing: [],
  keptForRepair: [],
  catalog: EMPTY_CATALOG,
  policies: [],
  pins: [],
  holds: [],
};

/**
 * Encodes a manifest as JSON, after a line with the JSON's SHA-256. The JSON includes the file's name, so that a reader
 * notices if another manifest was copied over the file.
 */
export function encodeManifest(name: string, manifest: Manifest): Buffer {
  const inHex = (file: ListedPack | ListedTable) => ({ ...file, sha256: Buffer.from(file.sha256).toString("hex") });
  const { packs, heads } = manifest;
  const fields = { ...manifest, packs: packs.map(inHex), ...(heads && { heads: heads.map(inHex) }) };
  // Validate before writing: an unparsable manifest would make the whole history unreadable.
  Manifest.parse(fields);
  const json = `${JSON.stringify({ name, format: FORMAT_VERSION, ...fields })}\n`;
  return Buffer.from(withChecksum(json));
}

/** The fields by which replicas of format 3 agreed on what they may write. */
const FORMER_FIELDS = ["exactTrees", "pathOrder", "leanCommits", "externalDeltas", "paused"];

/** Undefined for bytes that are not the manifest of that name. */
export function decodeManifest(name: string, bytes: Buffer): Manifest | undefined {
  const { name: own, format, ...fields } = JSON.parse(checkedText(bytes) ?? "{}");
  if (own !== name) return undefined;
  z.number().max(FORMAT_VERSION).optional().parse(format);
  for (const field of FORMER_FIELDS) delete fields[field];
  return Manifest.parse(fields.catalog ? fields : withCatalog(fields));
}

/** Up to format 4, the manifest had all records in two lists. The id of a snapshot was the number of a barrier. */
function withCatalog({ snapshots = [], captures = [], ...fields }: Record<string, unknown>) {
  const expanded = listExpander();
  const all = z.array(StoredSnapshot).parse(snapshots).map(expanded);
  const trees = z.array(StoredCaptures).parse(captures).map(expanded);
  return { ...fields, catalog: catalogFrom(all, trees, whole.parse(fields.barrier ?? 0)) };
}

/** The packs that may hold something of `operation`. */
export function packsOf({ packs }: { readonly packs: readonly ListedPack[] }, operation: OperationId): ListedPack[] {
  return packs.filter(spanning(operation));
}

/** Returns a test for whether the range of operations in a pack includes `operation`. */
export function spanning(operation: OperationId): (pack: ListedPack) => boolean {
  const { incarnation, sequence } = partsOf(operation);
  return ({ spans: { [incarnation]: span } }) => !!span && span.first <= sequence && sequence <= span.last;
}

/**
 * Sorts packs by their newest change, newest first. The key is `requestMs`. That is 0 once a pack's request ids have
 * expired, so ties are broken by incarnation ids, which sort by time. `writtenMs` would be wrong, since rewrites put
 * old changes into new packs.
 */
export function newestPackFirst(packs: readonly ListedPack[]): readonly ListedPack[] {
  const dated = packs.map((pack) => {
    const incarnation = Object.keys(pack.spans).sort().at(-1) ?? "";
    return { pack, incarnation, record: pack.spans[incarnation]?.record ?? 0 };
  });
  dated.sort(
    (left, right) =>
      right.pack.requestMs - left.pack.requestMs ||
      Number(right.incarnation > left.incarnation) - Number(right.incarnation < left.incarnation) ||
      right.record - left.record,
  );
  return dated.map(({ pack }) => pack);
}
