import { byText, filterInSlices, forEachInSlices, sortedInSlices, yieldIfDue } from "../model/event-loop.js";
import { NAMED_CHANGES_MAX, PART_CHANGES_MAX, type TreeIntent } from "../model/large-change.js";
import type { Intent } from "../model/operation-request.js";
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
  firstFor({ path, sizeBytes, change }: Step, place: number, from = 0): number {
    const bytes = sizeBytes + CHARACTER_BYTES * (path.length + (change?.from?.length ?? 0));
    const { first = -1, size } = this;
    if (first < from || place - first === size.steps || this.bytes + bytes > size.bytes)
      [this.first, this.bytes] = [place, 0];
    this.bytes += bytes;
    return this.first as number;
  }
}

/** Puts the steps of a plan into transactions, in each phase that has `stepsMin` for them. */
export async function withTransactions(steps: readonly Step[], stepsMin: number, isBulk = false): Promise<Step[]> {
  const size = isBulk ? BULK : USUAL;
  const arranged: Step[] = [];
  for (let from = 0, to = 0; from < steps.length; from = to) {
    const phase = phaseOf(steps[from] as Step);
    for (; to < steps.length && phaseOf(steps[to] as Step) === phase; to++) if (to % 1024 === 0) await yieldIfDue();
    const all = steps.slice(from, to);
    const small = await filterInSlices(phase ? all : [], ({ sizeBytes }) => sizeBytes <= size.fileBytes);
    let joined = small.length < stepsMin ? [] : small;
    // A new directory then comes right before its entries, and one rename publishes them all.
    if (phase?.endsWith("make")) joined = await sortedInSlices(joined, (one, other) => byText(one.path, other.path));
    const [groups, parts] = [new Cutter(size), new Cutter(USUAL)];
    await forEachInSlices(joined, (step) => {
      const group = groups.firstFor(step, arranged.length);
      arranged.push(
        isBulk ? { ...step, group, part: parts.firstFor(step, arranged.length, group) } : { ...step, group },
      );
    });
    await forEachInSlices(
      all,
      (step) => (joined.length === 0 || step.sizeBytes > size.fileBytes) && arranged.push(step),
    );
  }
  return arranged;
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
