import { randomUUID } from "node:crypto";
import { RecoveryService, SafefileError } from "@safefile/client";
import { type CommandContext, volumePath } from "../command-context.js";
import { CliError, EXIT, failureOf } from "../failure.js";
import { eachParallel } from "../pool.js";
import { serverVersion } from "../version.js";
import { isRecent, isSelected, type Selector } from "./history.js";
import { type Plan, planOf, type Step } from "./plan.js";
import { Report } from "./report.js";
import { Obstacle, Reversal } from "./reversal.js";

export interface UndoFlags {
  readonly label: Selector["labels"];
  readonly since?: Date;
  readonly dryRun?: boolean;
}

const PARALLEL = 16;
const PAGE_SIZE = 1_000;

/** `undo [PATH]` */
export async function undo(context: CommandContext, typed: string | undefined, flags: UndoFlags): Promise<void> {
  const { label: labels, since, dryRun = false } = flags;
  // Such a replica ignores `tree`, and its answer would look like a tree without changes.
  if ((await serverVersion(context)) === undefined) {
    throw new CliError(
      "This replica is too old for undo. Nothing was changed; upgrade it, or use `safefile rollback`.",
    );
  }
  const undoId = randomUUID();
  const report = new Report(context.output, dryRun);
  const plans = await plansOf(context, volumePath(typed ?? ""), { labels, since }, report);
  try {
    await carryOut(plans, new Reversal(context, { undo: undoId }, dryRun), report);
  } catch (cause) {
    if (dryRun) throw cause;
    const { message } = failureOf(cause, context.address);
    const advice = `Run the command again for the rest. Its changes so far have the label undo=${undoId}.`;
    throw new CliError(`The undo ended early. ${advice} The last call said: ${message}`, EXIT.failed, { cause });
  }
  for (const { path, step, obstacle } of plans) {
    if (obstacle !== undefined) await report.notDone(path, "left", step ? `older changes stay: ${obstacle}` : obstacle);
  }
  await report.end(undoId);
}

/** The plans for all paths of a tree that have selected changes. A directory comes before its entries. */
async function plansOf(context: CommandContext, tree: string, selector: Selector, report: Report): Promise<Plan[]> {
  const { client, volume, signal } = context;
  const plans: Plan[] = [];
  let pageToken = "";
  do {
    const request = { volume, path: tree, tree: true, pageSize: PAGE_SIZE, pageToken };
    const page = await client.call(RecoveryService.method.listRevisions, request, { signal });
    const heads = page.revisions.filter((head) => (head.revision > 1n ? isRecent : isSelected)(head, selector));
    await eachParallel(heads, PARALLEL, async ({ path }) => {
      const plan = await planOf(context, path, selector).catch((error) => reportProblem(path, error, report));
      if (plan && (plan.step || plan.obstacle)) plans.push(plan);
    });
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  return plans.sort((left, right) => (left.path < right.path ? -1 : 1));
}

/** Removes from the leaves up, then brings back from the root down. */
async function carryOut(plans: readonly Plan[], reversal: Reversal, report: Report): Promise<void> {
  const open = new Map(plans.flatMap(({ path, step }) => (step ? [[path, step] as const] : [])));
  const where = (side: "from" | "to", holding: Step["from"]) => [...open].filter(([, step]) => step[side] === holding);
  const half =
    (name: "clear" | "bring") =>
    async ([path, step]: [string, Step]) => {
      try {
        await reversal[name](path, step);
        if (name === "bring" || step.to === "nothing") await report.done(path, step);
      } catch (error) {
        open.delete(path);
        await reportProblem(path, error, report);
      }
    };
  await eachParallel(where("from", "file"), PARALLEL, half("clear"));
  await eachParallel(where("from", "directory").reverse(), 1, half("clear"));
  await eachParallel(where("to", "directory"), 1, half("bring"));
  await eachParallel(where("to", "file"), PARALLEL, half("bring"));
}

/** Reports a problem of one path. Throws any other, since the next paths would meet it, too. */
function reportProblem(path: string, error: unknown, report: Report): Promise<void> {
  if (error instanceof Obstacle) return report.notDone(path, "left", error.message);
  const isAnswer = error instanceof SafefileError && error.reason !== undefined && error.outcome !== "UNKNOWN";
  if (!isAnswer || error.status === "UNAVAILABLE" || error.status === "UNAUTHENTICATED") throw error;
  return report.notDone(path, "failed", error.message);
}
