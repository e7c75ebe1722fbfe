/**
 * Restores and undos are jobs of the service. A tool plans one as a dry run, looks at the plan, and then applies it.
 */
import { FileType, RestoreAction, type RestoreItem, restoreError, type SafefileError } from "@safefile/client";
import { CliError } from "../failure.js";
import { checkFinished, followJob } from "../restore/watch.js";
import { BoundedText } from "./bounded-text.js";
import { PART_BYTES } from "./text-file.js";
import type { AgentContext, Answer } from "./tool.js";

/** The maximum length of `Job.changes` and of `Job.problems`. Further items are only counted. */
export const ITEMS_MAX = 5_000;

const isChange = ({ action }: RestoreItem): boolean =>
  action === RestoreAction.RESTORED || action === RestoreAction.DELETED;

/** The result of a finished job or dry run. */
export class Job {
  readonly changes: RestoreItem[] = [];
  /** The items that the job left unchanged or failed to restore. */
  readonly problems: RestoreItem[] = [];
  readonly counts = { restored: 0, deleted: 0, left: 0, failed: 0 };
  /** The entries that only got a narrower mode. */
  private readonly narrowed: RestoreItem[] = [];
  private narrowedCount = 0;
  private permissions: { entriesNarrowed?: number; modesWidened?: number } = {};
  /** The service's error if the job is incomplete. */
  private incomplete: SafefileError | undefined;

  private constructor(
    private readonly context: AgentContext,
    private readonly id: string,
    private readonly isPlan: boolean,
  ) {}

  /** Waits for a dry run. */
  static plan(context: AgentContext, { restoreId }: { readonly restoreId: string }): Promise<Job> {
    return new Job(context, restoreId, true).follow();
  }

  get changeCount(): number {
    return this.counts.restored + this.counts.deleted;
  }

  get isComplete(): boolean {
    return this.incomplete === undefined;
  }

  /** Applies exactly the changes of this dry run. The service skips any path that has changed since the dry run. */
  async apply(): Promise<Job> {
    const { client, signal } = this.context;
    const { restoreId } = await client.startPlan(this.id, { signal });
    try {
      return await new Job(this.context, restoreId, false).follow();
    } catch (error) {
      // The job has started and continues on the server, even if watching it fails. The usual message for a broken
      // connection says "Nothing was changed", which would be false here, so replace it. A CliError already describes
      // the job's state, and is passed on.
      if (error instanceof CliError) throw error;
      throw new CliError(
        `The job ${restoreId} has begun, and its end is not known. It goes on when a replica runs; look at the files before you repeat it.`,
      );
    }
  }

  /**
   * Builds the tool's answer: the counts, and one line per path up to the size limit. Problems come first, then
   * narrowed entries and changes with a remark, then the other changes.
   */
  answer(remarks: ReadonlyMap<string, string> = new Map()): Answer {
    const remarkOf = ({ path, note, error }: RestoreItem) =>
      [error?.message, note, remarks.get(path)].filter(Boolean).join("; ");
    const byPath = (one: RestoreItem, other: RestoreItem) => (one.path < other.path ? -1 : 1);
    const changes = this.changes.toSorted(byPath);
    const items = [
      ...this.problems.toSorted(byPath),
      ...this.narrowed.toSorted(byPath),
      ...changes.filter(remarkOf),
      ...changes.filter((item) => !remarkOf(item)),
    ];
    const lines = new BoundedText(PART_BYTES);
    let listed = 0;
    for (const item of items) {
      const name = `${item.path}${item.type === FileType.DIRECTORY ? "/" : ""}`;
      if (!lines.add(`${this.verbOf(item)} ${[name, remarkOf(item)].filter(Boolean).join(": ")}\n`)) break;
      listed += 1;
    }
    const notListed = this.changeCount + this.counts.left + this.counts.failed + this.narrowedCount - listed;
    return {
      complete: this.isComplete,
      // If the job is incomplete although no path was left unchanged or failed, the counts do not show the cause. Add
      // the service's message in that case.
      ...(this.incomplete && this.counts.left + this.counts.failed === 0 && { why: this.incomplete.message }),
      ...this.counts,
      ...this.permissions,
      notListed: notListed || undefined,
      text: lines.text,
    };
  }

  private verbOf({ action, replaces }: RestoreItem): string {
    if (replaces && this.isPlan) return "would replace";
    if (action === RestoreAction.RESTORED) return this.isPlan ? "would restore" : "restored";
    if (action === RestoreAction.DELETED) return this.isPlan ? "would delete" : "deleted";
    if (action === RestoreAction.KEPT) return this.isPlan ? "would narrow" : "narrowed";
    if (action === RestoreAction.LEFT) return this.isPlan ? "would leave" : "left";
    return this.isPlan ? "would fail at" : "failed at";
  }

  private async follow(): Promise<Job> {
    const { context, id, counts } = this;
    const last = await followJob({ ...context, progress: false }, id, { label: "job" }, async (item) => {
      if (item.action === RestoreAction.KEPT && item.narrowed && ++this.narrowedCount <= ITEMS_MAX)
        this.narrowed.push(item);
      if (item.action === RestoreAction.RESTORED) counts.restored += 1;
      else if (item.action === RestoreAction.DELETED) counts.deleted += 1;
      else if (item.action === RestoreAction.LEFT) counts.left += 1;
      else if (item.action !== RestoreAction.FAILED) return;
      const kept = isChange(item) ? this.changes : this.problems;
      if (kept.length < ITEMS_MAX) kept.push(item);
    });
    checkFinished(id, last);
    // Take this count from the job's progress, because the service sends no item for a path that the caller may not
    // read.
    counts.failed = Number(last.filesFailed);
    this.permissions = {
      ...(last.entriesNarrowed > 0n && { entriesNarrowed: Number(last.entriesNarrowed) }),
      ...(last.modesWidened > 0n && { modesWidened: Number(last.modesWidened) }),
    };
    this.incomplete = restoreError(id, last);
    return this;
  }
}
