import { durationMs, timestampMs } from "@bufbuild/protobuf/wkt";
import { ageText, type Coverage } from "@safefile/client/internal/coverage";
import { isWithin } from "../../model/paths/path.js";
import { durationText } from "../../model/when.js";
import { coverageAt } from "../capture/coverage.js";
import type { ApiDependencies } from "../dependencies.js";
import { ALL_RIGHTS, type Rights } from "../grpc/rights.js";
import { counted, type Finding, NONE_SEEN } from "./finding.js";

/** How many trees get findings of their own, unless they have a problem. */
const TREES_MAX = 5;
/** The same for trees with a problem. The findings must fit into one message. */
const PROBLEMS_MAX = 100;

/** How captures cover some trees. */
export interface Covered {
  readonly shown: readonly Coverage[];
  /** The schedules that cover a tree of the caller, but belong to one that it may not read. */
  readonly hidden: readonly Coverage[];
}

export async function coveredAt(on: ApiDependencies, trees: readonly string[], rights: Rights): Promise<Covered> {
  const seenWith = async (each: Rights, paths: readonly string[]): Promise<Coverage[]> => {
    const found = new Map<string, Coverage>();
    for (const path of paths) for (const one of await coverageAt(on, path, each)) found.set(one.path, one);
    return [...found.values()];
  };
  const shown = await seenWith(rights, trees);
  if (rights.mayAdminister()) return { shown, hidden: [] };
  const own = trees.filter((tree) => rights.mayReadAll(tree));
  const all = await seenWith(ALL_RIGHTS, own);
  return { shown, hidden: all.filter(({ schedule }) => schedule && !rights.mayReadAll(schedule.path)) };
}

/** The last capture and the restore points of each tree. Undefined stands for records that could not be read. */
export function captureFindings(covered: Covered | undefined, rights: Rights): Finding[] {
  if (!covered)
    return [{ topic: "CAPTURES", level: "UNKNOWN", text: "not known, because their records cannot be read" }];
  const { shown, hidden } = covered;
  const isAdministrator = rights.mayAdminister();
  // The right to administer shows all schedules, but not the captures and snapshots of trees that it may not read.
  const seesAll = rights.mayReadAll("");
  const listed = shown.filter(({ problem }, at) => problem || at < TREES_MAX).slice(0, PROBLEMS_MAX);
  const lacksSchedule = ({ path }: Coverage): boolean =>
    isAdministrator && !shown.some((each) => each.schedule && isWithin(path, each.path));
  const captures = listed.map((tree) => lastCapture(tree, lacksSchedule(tree)));
  if (shown.length > listed.length) {
    const troubled = shown.filter(({ problem }) => problem).length - listed.filter(({ problem }) => problem).length;
    const more =
      counted(shown.length - listed.length, "more tree") + (troubled > 0 ? `, ${troubled} with a problem` : "");
    const text = `and ${more}, which \`safefile status --json\` lists`;
    captures.push({ topic: "CAPTURES", level: troubled > 0 ? "AT_RISK" : "SAFE", text });
  }
  // What such a capture has left out may belong to others. The comparison finds what concerns the caller.
  if (hidden.some(({ isBehind }) => isBehind)) {
    const text = "the schedule of a tree above yours fails or is late; ask an administrator";
    captures.push({ topic: "CAPTURES", level: "AT_RISK", text });
  } else if (hidden.length > 0)
    captures.push({ topic: "CAPTURES", level: "SAFE", text: "the schedule of a tree above yours is on time" });
  if (captures.length === 0) {
    const text = seesAll ? "none is recorded" : NONE_SEEN;
    captures.push({ topic: "CAPTURES", level: "NOTE", text, needsSchedule: isAdministrator });
  }
  const none: Finding = { topic: "RESTORE_POINTS", level: "NOTE", text: seesAll ? "none" : NONE_SEEN };
  const points = listed.map((tree) => restorePoints(tree, rights.mayReadAll(tree.path)));
  return [...captures, ...(points.length > 0 ? points : [none])];
}

function lastCapture({ path, schedule, captureMs, problem }: Coverage, lacksSchedule: boolean): Finding {
  const age = captureMs ? ageText(Date.now() - captureMs) : "none is recorded";
  const pace = schedule?.interval ? `, every ${durationText(durationMs(schedule.interval))}` : "";
  return {
    topic: "CAPTURES",
    level: problem ? "AT_RISK" : schedule && captureMs ? "SAFE" : "NOTE",
    path,
    text: `${age}${lacksSchedule ? ", no schedule" : pace}${problem && `; ${problem}`}`,
  };
}

function restorePoints({ path, schedule, restorePoints: points }: Coverage, seesAll: boolean): Finding {
  const [oldest, newest] = [points[0], points.at(-1)].map(
    (each) => each?.createTime && ageText(Date.now() - timestampMs(each.createTime)),
  );
  const found =
    points.length > 1 ? `${points.length}, the oldest ${oldest}, the newest ${newest}` : oldest && `1, made ${oldest}`;
  const isUnkept = schedule !== undefined && !schedule.keep;
  const suspect = points.filter((each) => each.suspect).length;
  const doubt = suspect > 0 ? `; ${suspect} may hold the damage of an alarm` : "";
  return {
    topic: "RESTORE_POINTS",
    level: found && !isUnkept && !doubt ? "SAFE" : "NOTE",
    path,
    text: `${found ?? (seesAll ? "none" : NONE_SEEN)}${doubt}${isUnkept ? "; the schedule keeps none" : ""}`,
  };
}
