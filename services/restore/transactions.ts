import { byText } from "../model/event-loop.js";
import { NAMED_CHANGES_MAX, PART_CHANGES_MAX, type TreeIntent } from "../model/large-change.js";
import type { Intent } from "../model/operation-request.js";
import { type Items, runsOf } from "../model/sequences.js";
import type { Spill } from "../volume/spill/spill.js";
import type { Step } from "./step.js";

const MIB = 1024 * 1024;

/** The most that one transaction has. Its contents need room twice until it has ended. A larger file runs by itself, beside others. */
interface Size {
  readonly steps: number;
  readonly bytes: number;
  readonly fileBytes: number;
}

export const USUAL: Size = { steps: PART_CHANGES_MAX, bytes: 32 * MIB, fileBytes: MIB };
/** Each transaction costs two flushes of the file system and a head table. Watchers and the audit trail still get each path. */
export const BULK: Size = { steps: NAMED_CHANGES_MAX, bytes: 256 * MIB, fileBytes: 16 * MIB };
/** A character of a name counts as so many bytes. So the names of a transaction fit into its entry of the audit trail. */
const CHARACTER_BYTES = 64;

/** A step with its place in the plan. */
export type Placed = readonly [place: number, step: Step];

/** The steps of one phase follow each other in a plan, and may share a transaction in any number. */
export function phaseOf({ change, round = 0 }: Step): string | undefined {
  if (!change || change.keepsDirectory || change.hardLink?.of || change.switchText) return undefined;
  return `${round} ${change.kind === "DELETE" || change.kind === "REMOVE_DIRECTORY" ? "clear" : "make"}`;
}

/** Cuts steps that follow each other into transactions. */
class Cutter {
  private bytes = 0;
  private first: number | undefined;

  constructor(private readonly size: Size) {}

  /** The place of the first step of the transaction that this one joins. It joins none that began before `from`. */
  firstFor({ path, sizeBytes, change }: Step, position: number, from = 0): number {
    const bytes = sizeBytes + CHARACTER_BYTES * (path.length + (change?.from?.length ?? 0));
    const { first = -1, size } = this;
    if (first < from || position - first === size.steps || this.bytes + bytes > size.bytes)
      [this.first, this.bytes] = [position, 0];
    this.bytes += bytes;
    return this.first as number;
  }
}

/** In a phase that makes entries, a new directory comes right before its own, and one rename publishes them all. */
export const orderIn = (phase: string | undefined) =>
  phase?.endsWith("make") ? (one: Step, other: Step) => byText(one.path, other.path) : undefined;

/** Puts the steps of a plan into transactions, in each phase that has `stepsMin` for them. */
export async function* withTransactions(
  spill: Spill,
  steps: Items<Step>,
  stepsMin: number,
  isBulk = false,
): AsyncGenerator<Step> {
  const size = isBulk ? BULK : USUAL;
  let position = 0;
  for await (const [phase, all] of runsOf(steps, phaseOf)) {
    const isSmall = ({ sizeBytes }: Step) => phase !== undefined && sizeBytes <= size.fileBytes;
    using small = spill.list(orderIn(phase));
    // It has the first small ones, too, in case they stay too few.
    using single = spill.list<Step>();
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
export function inTransaction(intent: Intent, labels: TreeIntent["labels"]): TreeIntent {
  const { path, kind, source } = intent;
  // With this, a deletion refuses a directory.
  const same = { ...(intent as TreeIntent), labels, ...(kind === "DELETE" && { isListed: false }) };
  if (source?.from !== "bytes") return same;
  const read = async function* () {
    yield source.bytes;
  };
  const open = async () => ({ content: undefined, attributes: undefined, read });
  return { ...same, source: { from: "copy", path, revision: 0, check: async () => undefined, open } };
}
