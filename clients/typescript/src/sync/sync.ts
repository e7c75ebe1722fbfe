import { randomUUID } from "node:crypto";
import { TREE_PATHS_MAX } from "../change-tree.js";
import type { SafefileClient } from "../client.js";
import type { MutationResult } from "../gen/safefile/v1/common_pb.js";
import { checkDryRun } from "../refusal.js";
import { isReason } from "../safefile-error.js";
import { filesOf, isEmpty, readBoth } from "./comparison.js";
import { contextOf, type LocalTreeOptions, type RecordingContext, type SyncContext } from "./context.js";
import { withDescendants } from "./excluded.js";
import type { LeftOut } from "./left-out.js";
import { againIfChanged } from "./local-change.js";
import { Openings } from "./openings.js";
import { type Plan, type PlanOptions, planOf } from "./plan.js";
import type { SourceTree } from "./source-tree.js";
import { noteOutwardLinks } from "./source-tree.js";
import { type SyncSummary, summaryOf } from "./summary.js";
import { SyncError } from "./sync-error.js";
import { TargetTree } from "./target-tree.js";
import { digestOfSteps, resumableId, transfer } from "./transfer.js";

export interface SyncOptions extends LocalTreeOptions {
  /** Also delete what the local directory lacks, except what is excluded. */
  readonly delete?: boolean | undefined;
  /** Above TREE_PATHS_MAX changes, use several transactions. */
  readonly inBatches?: boolean | undefined;
  readonly requestId?: string | undefined;
}

/** A sync has made its changes, and could not delete, list or open some entries of the volume. */
export class IncompleteSyncError extends SyncError {
  constructor(
    readonly summary: SyncSummary,
    readonly leftOut: readonly LeftOut[],
    /** Whether one of `leftOut` has an invalid name. */
    readonly hasInvalidName: boolean,
    /** The directories that stay closed, because an entry in each would become readable and cannot be narrowed. */
    readonly keptClosed: readonly LeftOut[] = [],
  ) {
    const [first, what, list] = leftOut[0]
      ? [leftOut[0], "left out", "leftOut"]
      : [keptClosed[0], "not opened", "keptClosed"];
    super("incomplete", `The sync has ${what} ${first?.path}: ${first?.reason}.`, `\`${list}\` lists all.`);
  }
}

/**
 * Makes the directory `path` equal to the local one, in one transaction, and sends only what differs. The call is
 * idempotent: after a failure, repeat it to make the remaining changes.
 */
export async function sync(
  client: SafefileClient,
  local: string,
  path: string,
  options: SyncOptions = {},
): Promise<SyncSummary> {
  checkDryRun(options, "dryRun");
  const context = contextOf(client, options);
  const settled = { ...options, times: options.times ?? true, isExcluded: withDescendants(options.isExcluded) };
  return await againIfChanged(context, () => syncOnce(context, local, path, settled));
}

async function syncOnce(context: RecordingContext, local: string, root: string, options: SyncOptions & PlanOptions) {
  const { source, target } = await readBoth(context, local, root, options.isExcluded);
  await noteOutwardLinks(context, source.values(), root);
  let plan = await guardedPlanOf(context, source, target, options);
  if (isEmpty(source) && !options.allowEmpty && plan.changes.some(({ action }) => action === "delete"))
    throw new SyncError(
      "source-empty",
      `${local} has no files, so the sync would empty ${root || "the volume"}.`,
      "Nothing was changed; set `allowEmpty` if you mean that.",
    );
  for (let salt = "", round = 0; ; round++) {
    const results = await carryOut(context, target, plan, options, salt);
    const replayed = results.find((result) => result.replayed);
    if (!replayed) return resultOf(context, plan, results);
    // The service already knew the request id, and returned the stored result without changing anything. That is fine
    // if this run has merely retried. But the id may be from an earlier run with the same changes, which someone has
    // reverted since. Compare the trees again, and send what still differs.
    const now = await TargetTree.list(context, root, context.signal);
    await now.learnDigests(context, filesOf(source));
    const left = await guardedPlanOf(context, source, now, options);
    if (left.changes.length === 0) return resultOf(context, plan, results);
    if (options.requestId && left.changes.length >= plan.changes.length)
      throw new SyncError(
        "request-id-reused",
        "An earlier run has used this request id, and the tree was changed since.",
      );
    [plan, salt] = [left, round === 0 ? replayed.operationId : randomUUID()];
  }
}

const guardedPlanOf = (
  context: SyncContext,
  source: SourceTree,
  target: TargetTree,
  options: SyncOptions & PlanOptions,
) => new Openings(target, planOf(source, target, options)).guarded(context, source, options);

async function carryOut(context: SyncContext, target: TargetTree, plan: Plan, options: SyncOptions, salt: string) {
  const { root } = target;
  const batches = new Openings(target, plan).batches();
  if (batches.length > 1 && !options.inBatches)
    throw new SyncError(
      "too-many-changes",
      `${plan.changes.length} paths differ, and one transaction takes ${TREE_PATHS_MAX}.`,
      "Nothing was changed; set `inBatches`. Each batch is atomic by itself.",
    );
  const results: MutationResult[] = [];
  // A dry run validates only the first batch, because later batches depend on the changes of earlier ones.
  for (const steps of options.dryRun ? batches.slice(0, 1) : batches) {
    const given =
      options.requestId && (options.inBatches ? `${options.requestId}.${digestOfSteps(steps)}` : options.requestId);
    const requestId = options.dryRun ? randomUUID() : given || resumableId(steps, options, salt);
    const { result } = await transfer(context, `sync ${root || "."}`, steps, { ...options, requestId }).catch(
      async (error: unknown) => {
        const batch = results.length > 0 ? { number: results.length + 1, count: batches.length } : undefined;
        const facts = { cause: error, batch };
        const advice = `${batch ? "The batches before are done" : "Nothing was changed"}; call it again.`;
        if (await isTypeConflict(error, context, target))
          throw new SyncError(
            "target-changed",
            `${root || "The volume"} has changed since the comparison.`,
            advice,
            facts,
          );
        throw batch ? new SyncError("batch-failed", `Batch ${batch.number} has failed.`, advice, facts) : error;
      },
    );
    results.push(result);
    if (result.replayed) break;
  }
  return results;
}

/**
 * Whether a path error is really a conflict with a concurrent change. If a directory has become a file or link since
 * the listing, the service rejects the paths below it as invalid.
 */
async function isTypeConflict(error: unknown, context: SyncContext, target: TargetTree): Promise<boolean> {
  if (!isReason(error, "PATH_INVALID") && !isReason(error, "PATH_NOT_FOUND")) return false;
  const { path } = error.metadata;
  return path ? await target.hasChangedType(context, path).catch(() => false) : false;
}

function resultOf({ notices }: RecordingContext, plan: Plan, results: readonly MutationResult[]): SyncSummary {
  const summary = summaryOf(plan, results, notices);
  const { leftOut, hasInvalidName, keptClosed } = plan;
  if (leftOut.length + keptClosed.length > 0)
    throw new IncompleteSyncError(summary, leftOut, hasInvalidName, keptClosed);
  return summary;
}
