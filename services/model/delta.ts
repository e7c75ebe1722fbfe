/** Contents that borrow bytes from an earlier revision, and the arithmetic of their ranges. */
import type { OperationId } from "./operation.js";
import { type FilePath, isBelow, pathHash } from "./path.js";
import { firstIndex } from "./search.js";

/** Names a revision for good. `operation` made it, or found it as a change from outside. */
export interface RevisionId {
  readonly operation: OperationId;
  readonly path: FilePath;
  readonly revision: number;
}

export const keyOf = ({ path, revision }: Omit<RevisionId, "operation">): string => `${revision} ${path}`;

/** No file has such a path. */
const LOST = ".safefile/lost";

/** The lender of a remnant (history/deltas/partial-content.ts). Each has its own, since equal ranges of one lender count as equal bytes. */
export const lostPartOf = ({ operation, path, revision }: RevisionId): RevisionId => ({
  operation,
  path: `${LOST}/${operation}/${pathHash(path)}` as FilePath,
  revision,
});

export const isLostPart = ({ path }: RevisionId): boolean => isBelow(path, LOST);

/** Consecutive bytes of `source`, or of the lender if that is undefined. A content is its runs, one after the other. */
export interface Run<Source> {
  readonly source: Source | undefined;
  readonly offset: number;
  readonly length: number;
}

/** What a content in a journal has from its lender. The offset of an "own" run counts in the own bytes, joined. */
export interface Delta {
  readonly deltaBase: RevisionId;
  readonly baseSha256: Uint8Array;
  readonly runs: readonly Run<"own">[];
}

/** A loan takes about as much room as a content of this size. */
export const DELTA_CONTENT_BYTES_MIN = 256;

/**
 * Whether a content may be a delta base although it is smaller. The first capture after version 0.4.0 adds system
 * attributes to such records, and must store no content again.
 */
export const isBaseAtAnySize = (content: { readonly sizeBytes: number; readonly systemXattrs: unknown } | undefined) =>
  content !== undefined && content.sizeBytes > 0 && content.systemXattrs === undefined;

export const isFromBase = ({ source }: Run<unknown>): boolean => source === undefined;
export const lengthOf = (runs: readonly { readonly length: number }[]): number =>
  runs.reduce((sum, { length }) => sum + length, 0);

/** Appends a run. One that goes on where the last one ends becomes a part of it. */
export function addRun<Source>(runs: Run<Source>[], run: Run<Source>): void {
  const last = runs.at(-1);
  if (last && last.source === run.source && last.offset + last.length === run.offset)
    runs[runs.length - 1] = { source: last.source, offset: last.offset, length: last.length + run.length };
  else if (run.length > 0) runs.push(run);
}

/** Replaces what `runs` borrow by the runs of their lender. What the result borrows is from the lender's lender. */
export function compose<Source>(runs: readonly Run<Source>[], baseRuns: readonly Run<Source>[]): Run<Source>[] {
  const starts = [0];
  for (const { length } of baseRuns) starts.push(starts.at(-1)! + length);
  const composed: Run<Source>[] = [];
  for (const run of runs) {
    if (!isFromBase(run)) {
      addRun(composed, run);
      continue;
    }
    const end = run.offset + run.length;
    if (end > starts.at(-1)!) throw new RangeError("a delta takes more than its base has");
    for (let position = run.offset, at = lastNotAbove(starts, position); position < end; at++) {
      const { source, offset } = baseRuns[at]!;
      const length = Math.min(end, starts[at + 1]!) - position;
      addRun(composed, { source, offset: offset + position - starts[at]!, length });
      position += length;
    }
  }
  return composed;
}

/** Composes a chain, each of which borrows from the next. By halves, since one by one takes quadratic time. */
export function composeAll<Source>(chain: readonly (readonly Run<Source>[])[]): readonly Run<Source>[] {
  if (chain.length === 1) return chain[0]!;
  const half = chain.length >> 1;
  return compose(composeAll(chain.slice(0, half)), composeAll(chain.slice(half)));
}

/** The runs of a content that is the bytes from `from` to `to` of its lender. */
export const baseRange = (from: number, to: number): Run<never>[] =>
  from < to ? [{ source: undefined, offset: from, length: to - from }] : [];

/** The same runs, with the place in the content as the offset of each own one. */
export function inPlace<Source>(runs: readonly Run<unknown>[], source: Source): Run<Source>[] {
  let position = 0;
  return runs.map((run) => {
    const { offset, length } = run;
    position += length;
    return isFromBase(run) ? { source: undefined, offset, length } : { source, offset: position - length, length };
  });
}

function lastNotAbove(sorted: readonly number[], value: number): number {
  const above = firstIndex(sorted.length, (at) => sorted[at]! > value);
  return Math.max(0, above - 1);
}
