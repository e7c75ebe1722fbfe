/** The MCP tools that create, list and restore snapshots. */

import { randomUUID } from "node:crypto";
import { isReason, type Snapshot, SnapshotService } from "@safefile/client";
import { eachParallel } from "@safefile/client/internal/sync/pool";
import { z } from "zod";
import { count, volumePath } from "../command-context.js";
import { pair } from "../commands/options.js";
import { CliError } from "../failure.js";
import { msOf, timeText } from "../shown.js";
import { otherAuthors } from "./authors.js";
import { fits } from "./bounded-text.js";
import { gitExcludesAt } from "./git.js";
import { checkExcludes, GLOBS } from "./globs.js";
import { ITEMS_MAX, Job } from "./job.js";
import { type AgentContext, CURSOR, defaulted, optional, TEXT, tool } from "./tool.js";

const HOUR_MS = 3_600_000;
const HOURS = 24;
const HOURS_MAX = 30 * 24;
/** The maximum number of snapshots per agent. A looping agent must not use all that a volume holds. */
const OWN_SNAPSHOTS_MAX = 50;
const LISTED_MAX = 25;
/** How many paths or authors a message names. */
const NAMED_MAX = 10;
const LOOKUPS_PARALLEL = 8;

/**
 * A label with a random value, set on a restore job and on its changes. The undo tool uses it to find the job that made
 * a change.
 */
export const RESTORE_LABEL = "agent-restore";

export const snapshot = tool({
  description:
    "Give the present state of a tree a name, to return to it with restore. It also holds what other programs, " +
    "such as your shell, have written. Choose the smallest tree that you work in.",
  input: z.strictObject({
    path: TEXT.describe("A directory or a file; . is the whole volume"),
    name: z
      .string()
      .regex(/^[\w.+-]{1,60}$/, "must have 1 to 60 ASCII letters, digits and ._+-")
      .describe("Such as before-rename. The answer has the full name"),
    hours: defaulted(z.int().min(1).max(HOURS_MAX), HOURS).describe("How long the snapshot is kept"),
    exclude: GLOBS.describe("Globs of what is no part of it. One without / matches at any depth: node_modules"),
  }),
  async run(context, { path: typed, name, hours, exclude }) {
    const { client, labels, signal, now } = context;
    const path = volumePath(typed);
    await checkExcludes(context, path, exclude);
    const prefix = `agent:${labels.agent?.replace(/[^\w.+-]/g, "_").slice(0, 60)}:`;
    const own = (await client.snapshots.list("", { namePrefix: prefix, signal })).filter(
      ({ expireTime }) => !expireTime || msOf(expireTime) > now().getTime(),
    );
    if (own.length >= OWN_SNAPSHOTS_MAX)
      throw new CliError(
        `You have ${own.length} snapshots, which is the limit. None was made; wait until one expires, or ask a person to delete some.`,
      );
    try {
      const options = { lifetimeMs: hours * HOUR_MS, exclude, labels, signal };
      const made = await client.snapshots.create(path, prefix + name, options);
      const stored = made.snapshot.exclude.filter((each) => !exclude?.includes(each));
      const firstLeftOut = made.leftOut.slice(0, NAMED_MAX).map(({ path, problem }) => ({ path, problem }));
      return {
        ...factsOf(made.snapshot),
        ...(made.warnings.length > 0 && { warnings: made.warnings }),
        ...(stored.length > 0 && { excludedBySchedule: stored }),
        ...(firstLeftOut.length > 0 && { firstLeftOut }),
      };
    } catch (error) {
      if (!isReason(error, "ALREADY_EXISTS")) throw error;
      throw new CliError(`The snapshot ${prefix}${name} exists already, and stays as it is. Choose another name.`);
    }
  },
});

export const snapshots = tool({
  description:
    "List snapshots, newest first. A suspect one may hold damage. If the answer has nextCursor, there are more.",
  input: z.strictObject({
    path: defaulted(TEXT, "").describe("Only those that have this path, or lie below it"),
    label: optional(TEXT.regex(/^[^=]+=/, "must be key=value")).describe("Only those with this label, as key=value"),
    cursor: CURSOR,
  }),
  async run({ client, volume, signal }, { path, label, cursor }) {
    const labels = label ? pair(label) : {};
    const request = { volume, path: volumePath(path), labels, newestFirst: true, pageToken: cursor };
    const listed = (each: Snapshot) => ({
      ...factsOf(each),
      ...(Object.keys(each.labels).length > 0 && { labels: each.labels }),
    });
    // Only the service makes a cursor, so a page that is too large is asked for again.
    for (let pageSize = LISTED_MAX; ; pageSize = Math.ceil(pageSize / 2)) {
      const page = await client.call(SnapshotService.method.listSnapshots, { ...request, pageSize }, { signal });
      const answer = { snapshots: page.snapshots.map(listed), nextCursor: page.nextPageToken || undefined };
      if (pageSize === 1 || fits(answer)) return answer;
    }
  },
});

/** The warning about a snapshot that may be no state which its tree has had. */
function unsteadyWarningOf({ unsteady, unsteadyDirectories }: Snapshot): string | undefined {
  const names = unsteadyDirectories.slice(0, NAMED_MAX).map((each) => each || ".");
  const where = [...names, ...(unsteadyDirectories.length > NAMED_MAX ? ["others"] : [])].join(", ") || "the tree";
  return unsteady
    ? `Programs kept changing ${where} during the snapshot. Its files there may not belong together.`
    : undefined;
}

function factsOf(snapshot: Snapshot) {
  const { name, path, createTime, expireTime, leftOutCount, suspect } = snapshot;
  const times = { createTime: timeText(createTime), expireTime: timeText(expireTime) };
  return {
    snapshot: name,
    path: path || ".",
    ...times,
    leftOutCount: Number(leftOutCount) || undefined,
    suspect: suspect || undefined,
    unsteady: unsteadyWarningOf(snapshot),
  };
}

export const restore = tool({
  description:
    "Return a tree to a snapshot: changed and deleted files come back, and new ones are deleted. It is refused if " +
    "that would take back a change of somebody else. An existing .git stays as it is, unless path names it. Check `complete` in the answer.",
  input: z.strictObject({
    snapshot: TEXT.min(1).describe("The full name, from snapshot or snapshots"),
    path: optional(TEXT).describe("A directory or a file in the snapshot. Default: all of it"),
    exclude: GLOBS.describe("Globs of what stays as it is. One without / matches at any depth"),
    alsoChangesOf: optional(z.array(z.string()).max(100)).describe(
      'Others whose changes are to go, too, as a dry run names them. Your shell is "another program", and so is a ' +
        "person's editor. Ask the user unless you know that the changes are yours",
    ),
    dryRun: defaulted(z.boolean(), false).describe("List what would happen, and change nothing"),
  }),
  async run(context, { snapshot: name, path: typed, exclude: named = [], alsoChangesOf = [], dryRun }) {
    const { client, signal } = context;
    const snapshot = await client.snapshots.get(name, { signal });
    const path = typed === undefined ? snapshot.path : volumePath(typed);
    await checkExcludes(context, path, named);
    const exclude = [...named, ...(await gitExcludesAt(context, path))];
    const labels = { ...context.labels, [RESTORE_LABEL]: randomUUID() };
    const options = { asOf: { snapshot: name }, tree: true, deleteExtra: true, exclude, labels, signal };
    const plan = await Job.plan(context, await client.startRestore(path, { ...options, dryRun: true }));
    // Limit the number of changes. The code below reads the history of every changed path to find its authors, and must
    // finish before the MCP host times out the call.
    if (plan.changeCount > ITEMS_MAX)
      throw new CliError(
        `The restore has ${plan.changeCount} changes, and this tool takes ${ITEMS_MAX}. Nothing was changed; give a narrower path, or exclude.`,
      );
    // Find out whose changes the restore would revert. Doing this after the dry run leaves no race. A change made
    // before the dry run is found by this lookup. A change made after it is not reverted, because applying a plan skips
    // every path that has changed since.
    const others = await othersIn(context, plan, name);
    const remarks = new Map([...others].map(([path, authors]) => [path, `changed by ${authors.join(", ")}`]));
    const unnamed = [...new Set([...others.values()].flat())].filter((each) => !alsoChangesOf.includes(each)).sort();
    const mark = {
      ...(snapshot.suspect && { warning: "This snapshot may hold the damage of an alarm." }),
      ...(snapshot.unsteady && { unsteady: unsteadyWarningOf(snapshot) }),
    };
    if (dryRun)
      return { ...mark, dryRun, refusedFor: unnamed.length > 0 ? unnamed : undefined, ...plan.answer(remarks) };
    if (unnamed.length === 0) return { ...mark, ...(plan.changeCount > 0 ? await plan.apply() : plan).answer(remarks) };
    const paths = [...others].flatMap(([path, authors]) => (authors.some((by) => unnamed.includes(by)) ? path : []));
    throw new CliError(
      `The restore would take back what others changed in ${count(paths.length, "file")}. Nothing was changed; ` +
        "leave those out with path or exclude, or name the authors in alsoChangesOf. The first are:",
      undefined,
      {
        details: paths
          .sort()
          .slice(0, NAMED_MAX)
          .map((path) => `${path}: ${remarks.get(path)}`),
      },
    );
  },
});

/** The files of a plan that others have changed, with those authors. */
async function othersIn(context: AgentContext, plan: Job, snapshot: string): Promise<Map<string, string[]>> {
  const others = new Map<string, string[]>();
  await eachParallel(plan.changes, LOOKUPS_PARALLEL, async (item) => {
    const authors = await otherAuthors(context, item, snapshot);
    if (authors.length > 0) others.set(item.path, authors);
  });
  return others;
}
