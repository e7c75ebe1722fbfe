import { type Revision, RevisionKind } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { msOf } from "../shown.js";

/** The label of a revision that an undo made: the number of the revision whose state it brings back, or 0 for none. */
export const UNDO_TO = "undo-to";
const WITHOUT_SOURCE = [RevisionKind.DELETE, RevisionKind.MAKE_DIRECTORY, RevisionKind.REMOVE_DIRECTORY];

/** The changes to take back: those that have all these labels and are not older than `since`. */
export interface Selector {
  readonly labels: Readonly<Record<string, string>>;
  readonly since?: Date;
}

export const isRecent = ({ createTime }: Revision, { since }: Selector): boolean =>
  since === undefined || createTime === undefined || msOf(createTime) >= since.getTime();

export const isSelected = (revision: Revision, selector: Selector): boolean =>
  isRecent(revision, selector) &&
  Object.entries(selector.labels).every(([key, value]) => revision.labels[key] === value);

/** The revisions of one path, back to the first one that is too old for a selector. */
export class History {
  private constructor(
    private readonly revisions: ReadonlyMap<bigint, Revision>,
    private readonly selector: Selector,
  ) {}

  static async read({ client, signal }: CommandContext, path: string, selector: Selector): Promise<History> {
    const revisions = new Map<bigint, Revision>();
    for await (const revision of client.revisions(path, { signal })) {
      revisions.set(revision.revision, revision);
      if (!isRecent(revision, selector)) break;
    }
    return new History(revisions, selector);
  }

  /** The newest revision. Undefined for a file that the service never changed. */
  get head(): Revision | undefined {
    return this.revisions.values().next().value;
  }

  /** The revision that `revision` replaced. Undefined for the first one. */
  before({ baseRevision }: Revision): Revision | undefined {
    return this.revisions.get(baseRevision);
  }

  /**
   * The changes that still count, newest first. An undo and what it took back cancel out. So an undo can be repeated,
   * and after the undo of one agent, the work of the agent before it can be taken back.
   */
  *inEffect(): Generator<Revision> {
    for (let at = this.head; at !== undefined; ) {
      const target = this.#undoneTo(at);
      if (target === undefined) yield at;
      at = this.revisions.get(target ?? at.baseRevision);
    }
  }

  /** The revision to which an undo went back. Undefined for a change that counts by itself. */
  #undoneTo(revision: Revision): bigint | undefined {
    const label = revision.labels[UNDO_TO] ?? "";
    if (!/^\d+$/.test(label)) return undefined;
    const target = BigInt(label);
    // Any caller can set labels. New content must not pass for an undo, or the next undo would replace it.
    const isUndo = WITHOUT_SOURCE.includes(revision.kind) || (target > 0n && revision.sourceRevision === target);
    if (!isUndo || target >= revision.revision) return undefined;
    if (!isSelected(revision, this.selector)) return target;
    // A selected undo of changes that are not selected is itself to be taken back.
    const undone = this.revisions.get(target + 1n);
    return undone !== undefined && undone !== revision && isSelected(undone, this.selector) ? target : undefined;
  }
}
