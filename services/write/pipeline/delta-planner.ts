/**
 * Plans deltas for appends, patches, moves and copies. A delta describes a content as a list of runs, each either a
 * range of an earlier revision (the delta base) or literal bytes. A base may itself be a delta, which forms a chain.
 */
import type { Content } from "../../model/content.js";
import { addRun, baseRange, type Delta, type RevisionId, type Run } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import type { Edit, Source } from "../../model/operation-request.js";
import { ownerOf, type Store } from "../../storage/objects/store.js";
import type { PathBase } from "./base.js";
import type { ResolvedSource } from "./resolved-source.js";

/**
 * Limits the number of deltas in a chain to the content's size divided by `LINK_BYTES`, clamped between `LINKS_MIN` and
 * `LINKS_MAX`. Following one delta takes about as long as reading `LINK_BYTES`. So resolving a chain costs roughly as
 * much as reading the content.
 */
const LINK_BYTES = 1024;
const LINKS_MIN = 64;
const LINKS_MAX = 4096;
/**
 * Upper bounds for the encoded size of a delta: `DELTA_BYTES` once, and `RUN_BYTES` per run. The base's path and the
 * literal bytes come on top.
 */
const DELTA_BYTES = 128;
const RUN_BYTES = 12;

/** How a new content is stored as a delta. */
export interface DeltaPlan {
  readonly delta: Delta;
  /**
   * The delta's literal bytes, which go into the journal record. If undefined, the caller stores a full copy of the
   * content, and compaction may later replace that copy by the delta.
   */
  readonly own: Uint8Array | undefined;
}

/**
 * Decides whether a new content is stored as a delta. A delta is readable only while its base exists. So the full copy
 * is omitted only if the base is the revision that the change replaces or moves. That revision is already durable (I4),
 * and retention keeps it until the new record is packed (H11).
 */
export class DeltaPlanner {
  constructor(
    private readonly store: Store,
    private readonly limits: { readonly inlineBytesMax: number; readonly recordBytesMax: number },
  ) {}

  /** Undefined for a content that is stored in full. The caller verifies the base, unless its live file stays. */
  async of(
    operation: OperationId,
    source: Source,
    base: PathBase,
    bases: readonly PathBase[],
    known: ResolvedSource["known"],
  ): Promise<DeltaPlan | undefined> {
    const replaced = replacedBy(source, base, bases);
    const content = replaced ? replaced.content : known?.content;
    const deltaBase = replaced ? idOf(replaced, operation) : known && idOfKnown(known);
    if (!deltaBase || !content || content.sizeBytes <= this.limits.inlineBytesMax) return undefined;
    const edits = editsOf(source, content.sizeBytes);
    const runs = runsOf(edits, content.sizeBytes);
    const own = Buffer.concat(edits.map(({ data }) => data));
    const space =
      this.limits.recordBytesMax / 4 / bases.length -
      (DELTA_BYTES + Buffer.byteLength(deltaBase.path) + RUN_BYTES * runs.length);
    if (space < 0 || own.length === runs.reduce((sum, { length }) => sum + length, 0)) return undefined;
    const links = await this.store.linksOf(content);
    if (links === "scattered") return undefined;
    const linksMax = Math.min(LINKS_MAX, Math.max(LINKS_MIN, content.sizeBytes / LINK_BYTES));
    // Compaction bounds the chain of a log that grows in place, so its rotation needs no copy.
    const isRotation = source.from === "path" && replaced?.head?.change.inPlace !== undefined;
    const isInRecord = replaced !== undefined && (links < linksMax || isRotation) && own.length <= space;
    return { delta: { deltaBase, baseSha256: content.sha256, runs }, own: isInRecord ? own : undefined };
  }
}

/**
 * The current state of the file from which `source` derives the new content. That is the source path of a move, or the
 * path itself for an append, a patch or a change of attributes. Undefined for all other sources.
 */
export function replacedBy(source: Source, base: PathBase, bases: readonly PathBase[]): PathBase | undefined {
  if (source.from === "path") return bases.find(({ intent }) => intent.path === source.path);
  return source.from === "base" || source.from === "append" || source.from === "patch" ? base : undefined;
}

export function idOf(
  { intent: { path }, head, external, revision }: PathBase,
  own: OperationId,
): RevisionId | undefined {
  const operation = external ? own : head?.record.operation;
  return operation && { operation, path, revision };
}

/**
 * The id of the revision that a copy or rollback reads. It is only a candidate base: compaction verifies that the
 * revision still exists with these bytes.
 */
function idOfKnown({
  content: { body },
  path,
  revision,
}: NonNullable<ResolvedSource["known"]>): RevisionId | undefined {
  if ("own" in body) return body.of;
  const operation = "object" in body ? ownerOf(body.object)?.operation : undefined;
  return operation && revision > 0 ? { operation, path, revision } : undefined;
}

function editsOf(source: Source, sizeBytes: number): readonly Edit[] {
  if (source.from === "append") return [{ offset: sizeBytes, lengthBytes: 0, data: source.bytes }];
  return source.from === "patch" ? source.edits : [];
}

function runsOf(edits: readonly Edit[], sizeBytes: Content["sizeBytes"]): Run<"own">[] {
  const runs: Run<"own">[] = [];
  let from = 0;
  let ownBytes = 0;
  for (const { offset, lengthBytes, data } of edits) {
    for (const run of baseRange(from, offset)) addRun(runs, run);
    addRun(runs, { source: "own", offset: ownBytes, length: data.length });
    ownBytes += data.length;
    from = Math.max(from, offset + lengthBytes);
  }
  for (const run of baseRange(from, sizeBytes)) addRun(runs, run);
  return runs;
}
