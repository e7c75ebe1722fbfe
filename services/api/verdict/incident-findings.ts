import { ageText, overlaps } from "@safefile/client/internal/coverage";
import { concerns, isOpenDamage } from "../../integrity/verify/known-damage.js";
import { type OpenAlarm, unsettledAlarmsIn } from "../../model/snapshot.js";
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

const STILL_DAMAGED = "Some files are still damaged";

/** A closed alarm is a finding until its remaining files are mended or accepted. */
async function remainsFinding({ alarmCounts }: ApiDependencies, { incident, good }: OpenAlarm): Promise<Finding> {
  const finding = { topic: "ALARMS", path: good.path, closedAlarmId: incident } as const;
  const { filesDamaged = 0, timeMs = 0 } = (await alarmCounts.lastOf(incident)) ?? {};
  const command = `\`safefile close-incident ${incident}\``;
  if (filesDamaged === 0)
    return {
      ...finding,
      level: "UNKNOWN",
      text: `the files of a closed alarm are not counted yet; ${command} counts them`,
    };
  const files = `${counted(filesDamaged, "file")} missing, damaged or in doubt, counted ${ageText(Date.now() - timeMs)}`;
  const text = `a closed alarm has left ${files}; ${command} names them, and says how to mend or accept them`;
  return { ...finding, level: "AT_RISK", text, answer: STILL_DAMAGED };
}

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
  const goodStates = await (await on.history.catalog()).goodStates();
  const unsettled = unsettledAlarmsIn(goodStates).filter(({ good }) => touches(good.path, trees));
  const kept = unsettled.map(({ good }) => good).filter(({ role }) => role?.is === "good state");
  const hasAlarm = [...open.filter(({ alarm }) => alarm), ...kept].some(({ path }) => touches(path, own));
  if (found.length === 0 && hasAlarm) {
    const text = isAdministrator
      ? "a capture has found a mass change, and keeps the state before it; `safefile snapshot list` has that"
      : "other programs have ruined many files in a tree above yours, perhaps yours too; ask an administrator";
    found.push({ topic: "ALARMS", level: "ALARM", text });
  }
  const closed = unsettled.filter(({ good }) => good.role?.is !== "good state");
  const shown = closed.filter(({ good }) => isAdministrator || rights.mayReadAll(good.path)).slice(0, ALARMS_MAX);
  for (const each of shown) found.push(await remainsFinding(on, each));
  if (closed.some((each) => !shown.includes(each) && touches(each.good.path, own))) {
    const text = isAdministrator
      ? "further closed alarms have left damaged files; `safefile incidents` lists them"
      : "a closed alarm has left damaged files in a tree above yours, perhaps yours too; ask an administrator";
    found.push({ topic: "ALARMS", level: "AT_RISK", text, answer: STILL_DAMAGED });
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
