import { byText } from "../model/async/event-loop.js";
import { type Items, runsOf } from "../model/async/sequences.js";
import { NAMED_CHANGES_MAX, PART_CHANGES_MAX, type TreeIntent } from "../model/large-change.js";
import type { Spill } from "../volume/spill/spill.js";
import type { ArchiveIntent } from "./archives.js";
import type { RestoreStep } from "./step.js";

const MIB = 1024 * 1024;

/**
 * The limits of one transaction of a restore. Its contents take twice their space until it ends. A file larger than
 * `fileBytes` is restored outside of any transaction.
 */
interface Size {
  readonly steps: number;
  readonly bytes: number;
  readonly fileBytes: number;
}

export const USUAL: Size = { steps: PART_CHANGES_MAX, bytes: 32 * MIB, fileBytes: MIB };
/**
 * The larger limits for restores of whole trees. They amortize the fixed cost of a transaction: two file system syncs
 * and one new index file. They are still small enough that watch events and the audit trail can list every path.
 */
export const BULK: Size = { steps: NAMED_CHANGES_MAX, bytes: 256 * MIB, fileBytes: 16 * MIB };
/**
 * Each character of a path is charged as this many bytes against `Size.bytes`. This indirectly limits the total length
 * of a transaction's paths, which must fit into one audit entry.
 */
const CHARACTER_BYTES = 64;

/** A step with its position in the plan. */
export type IndexedStep = readonly [position: number, step: RestoreStep];

/**
 * Names the phase of a step. A plan runs in rounds, and each round has a phase of deletions ("clear") and then one of
 * creations ("make"). Only steps of the same phase may share a transaction. Undefined for a step that must run
 * individually. A hard link does so unless `withLinks`.
 */
export function phaseOf({ change, round = 0 }: RestoreStep, withLinks = false): string | undefined {
  if (!change || change.keepsDirectory || (change.hardLink?.of && !withLinks) || change.switchText) return undefined;
  return `${round} ${change.kind === "DELETE" || change.kind === "REMOVE_DIRECTORY" ? "clear" : "make"}`;
}

/** Cuts steps that follow each other into transactions. */
class Cutter {
  private bytes = 0;
  private first: number | undefined;

  constructor(private readonly size: Size) {}

  /**
   * Assigns the step at `position` to a transaction, and returns the position of that transaction's first step. It
   * starts a new transaction if the current one is full, or began before the position `from`.
   */
  firstFor({ path, sizeBytes, change }: RestoreStep, position: number, from = 0): number {
    const bytes = sizeBytes + CHARACTER_BYTES * (path.length + (change?.from?.length ?? 0));
    const { first = -1, size } = this;
    if (first < from || position - first === size.steps || this.bytes + bytes > size.bytes)
      [this.first, this.bytes] = [position, 0];
    this.bytes += bytes;
    return this.first as number;
  }
}

/**
 * Returns the sort order for the steps of a phase, if it needs one. Creations are sorted by path, so that a new
 * directory and its entries fall into the same transaction, which can then move them into place with one rename.
 */
export const orderIn = (phase: string | undefined) =>
  phase?.endsWith("make") ? (one: RestoreStep, other: RestoreStep) => byText(one.path, other.path) : undefined;

/** Groups the steps of a plan into transactions, in each phase that has at least `stepsMin` eligible steps. */
export async function* withTransactions(
  spill: Spill,
  steps: Items<RestoreStep>,
  stepsMin: number,
  isBulk = false,
): AsyncGenerator<RestoreStep> {
  const size = isBulk ? BULK : USUAL;
  let position = 0;
  for await (const [phase, all] of runsOf(steps, (step) => phaseOf(step, isBulk))) {
    const isSmall = ({ sizeBytes }: RestoreStep) => phase !== undefined && sizeBytes <= size.fileBytes;
    using small = spill.list(orderIn(phase));
    // The steps that run individually. Whether there are enough small steps for a transaction is known only after the
    // loop. So the first small steps go into both lists, and are skipped in this one if a transaction is used.
    using single = spill.list<RestoreStep>();
    for await (const step of all) {
      if (isSmall(step)) await small.push(step);
      if (!isSmall(step) || small.length < stepsMin) await single.push(step);
    }
    const isJoined = small.length >= stepsMin;
    const groups = new Cutter(size);
    const parts = new Cutter(USUAL);
    for await (const step of isJoined ? small : []) {
      const group = groups.firstFor(step, position);
      yield isBulk ? { ...step, group, part: parts.firstFor(step, position, group) } : { ...step, group };
      position += 1;
    }
    for await (const step of single) {
      if (isJoined && isSmall(step)) continue;
      yield step;
      position += 1;
    }
  }
}

/** The intent of a step as a large transaction takes it. */
export function inTransaction({ range, ...intent }: ArchiveIntent, labels: TreeIntent["labels"]): TreeIntent {
  const source = range ?? (intent as TreeIntent).source;
  // `isListed: false` makes the deletion of a file fail if the path has become a directory.
  return { ...intent, source, labels, ...(intent.kind === "DELETE" && { isListed: false }) };
}
