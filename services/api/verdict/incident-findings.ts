import { overlaps } from "@safefile/client/internal/coverage";
import { concerns, isOpenDamage } from "../../integrity/verify/known-damage.js";
import { type Incident, isOfOnePath } from "../../monitoring/incidents/incident.js";
import type { ApiDependencies } from "../dependencies.js";
import { toIncident } from "../grpc/incident.js";
import type { Rights } from "../grpc/rights.js";
import { counted, type Finding, NONE_SEEN } from "./finding.js";
import { isOfFullVolume } from "./service-findings.js";

/** An alarm with its evidence has a few KiB, and all must fit into one message. */
const ALARMS_MAX = 50;

export const DAMAGED =
  "a revision or a file has damage that is not repaired; `safefile verify` lists it, and ends this warning once it is gone. `safefile close-incident` accepts a loss";

/** What the open incidents mean for `trees`: alarms, damage in the store, and the others. */
export async function incidentFindings(
  on: ApiDependencies,
  open: readonly Incident[],
  trees: readonly string[],
  rights: Rights,
): Promise<Finding[]> {
  const isAdministrator = rights.mayAdminister();
  // What is hidden counts only for a tree that the caller may read whole. In another, it might tell of a hidden part.
  const own = trees.filter((tree) => isAdministrator || rights.mayReadAll(tree));
  const touches = (path: string, some: readonly string[]): boolean => some.some((tree) => overlaps(tree, path));

  const alarms = open.filter(
    ({ alarm, path }) => alarm && touches(path, trees) && (isAdministrator || rights.mayReadAll(path)),
  );
  const found = alarms.slice(0, ALARMS_MAX).map((each): Finding => {
    const alarm = toIncident(on.volumeName, each);
    return { topic: "ALARMS", level: "ALARM", path: each.path, text: each.message, alarm };
  });
  if (alarms.length > ALARMS_MAX) {
    const text = `and ${alarms.length - ALARMS_MAX} more, which \`safefile incidents --unresolved\` lists`;
    found.push({ topic: "ALARMS", level: "ALARM", text });
  }
  // On a full volume, an alarm may have its snapshot before it has its incident.
  const kept = await (await on.history.catalog()).goodStates();
  const hasAlarm = [...open.filter(({ alarm }) => alarm), ...kept].some(({ path }) => touches(path, own));
  if (found.length === 0 && hasAlarm) {
    const text = isAdministrator
      ? "a capture has found a mass change, and keeps the state before it; `safefile snapshot list` has that"
      : "other programs have ruined many files in a tree above yours, perhaps yours too; ask an administrator";
    found.push({ topic: "ALARMS", level: "ALARM", text });
  }
  if (found.length === 0)
    found.push({ topic: "ALARMS", level: "SAFE", text: isAdministrator ? "none is open" : NONE_SEEN });

  if (open.some((each) => isOpenDamage(each) && own.some((tree) => concerns(each, tree))))
    found.push({ topic: "RESTORE", level: "AT_RISK", text: DAMAGED, answer: "The history has damage" });

  const others = open.filter(
    (each) =>
      !(each.alarm || isOpenDamage(each) || isOfFullVolume(each)) &&
      touches(each.path, trees) &&
      (isAdministrator || (isOfOnePath(each) && rights.mayRead(each.path))),
  );
  if (others.length > 0) {
    const text = `${counted(others.length, "open incident")}, which \`safefile incidents --unresolved\` lists`;
    found.push({ topic: "INCIDENTS", level: "ATTENTION", text });
  }
  return found;
}
