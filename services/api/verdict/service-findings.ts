import { ageText } from "@safefile/client/internal/coverage";
import type { Incident } from "../../monitoring/incidents/incident.js";
import type { Volume } from "../../volume/volume.js";
import type { ApiDependencies } from "../dependencies.js";
import { counted, type Finding, unlessVolumeFails } from "./finding.js";

/**
 * The incident of a full volume ends only with a change that succeeds, and a volume that other programs write may never
 * get one. With this much free space it no longer means that captures fail.
 */
const ROOM_BYTES = 2 ** 30;
/** With less free space a volume is full, although no change has been refused yet. */
const FREE_BYTES_MIN = 2 ** 20;

export const ROOT_BEHIND = "the history root is behind, so the newest changes would be lost with the disk of the files";

export const isOfFullVolume = ({ condition }: Incident): boolean => condition === "VOLUME_FULL";

/** Whether the service can store anything. That concerns every caller, and the health check tells it to anybody. */
export async function volumeFindings(on: ApiDependencies, open: readonly Incident[]): Promise<Finding[]> {
  const { reserve, rootLag } = on;
  const wasRefused = open.some(isOfFullVolume);
  const found: Finding[] = [];
  if ((await reserve.isNearlyFull()) || (await hasLessThan(reserve.volume, wasRefused ? ROOM_BYTES : FREE_BYTES_MIN))) {
    const text = "the volume is full, or nearly so: changes and captures need space. Free some, or enlarge the volume";
    found.push({ topic: "VOLUME", level: "AT_RISK", text, answer: "The volume is full" });
  } else if (wasRefused) {
    const text = "a change was refused because the volume or a quota was full, and none has succeeded since";
    found.push({ topic: "VOLUME", level: "ATTENTION", text });
  } else if (!on.takesChanges()) {
    const text = "this replica takes no changes now";
    found.push({ topic: "VOLUME", level: "ATTENTION", text, answer: "The service takes no changes" });
  }
  if (rootLag?.isBehind) found.push({ topic: "VOLUME", level: "AT_RISK", text: ROOT_BEHIND });
  return found;
}

/** The reserve measures only the file systems on which it is kept. */
async function hasLessThan(volume: Volume, bytes: number): Promise<boolean> {
  const roots = volume.roots ? [volume.roots.tree, volume.roots.history] : [volume];
  const capacities = await Promise.all(roots.flatMap((root) => root.space?.().capacity() ?? []));
  return capacities.some(({ freeBytes, inodesFree }) => freeBytes < bytes || inodesFree === 0);
}

/** For administrators only. */
export async function clusterFindings({ reports }: ApiDependencies, signal: AbortSignal): Promise<Finding[]> {
  const availability = await reports.availability(signal).catch(unlessVolumeFails);
  if (!availability)
    return [{ topic: "CLUSTER", level: "ATTENTION", text: "the reports of the replicas cannot be read" }];
  const { replicasServing, outages } = availability;
  const text = `${counted(replicasServing, "replica")} serving${outages.length === 0 ? ", no outage" : ""}`;
  return [
    { topic: "CLUSTER", level: "SAFE", text },
    ...outages.map(
      ({ message, seenMs }): Finding => ({
        topic: "CLUSTER",
        level: "ATTENTION",
        text: message + (seenMs === undefined ? "" : ` Last seen ${ageText(Date.now() - seenMs)}.`),
        answer: "The service has an outage",
      }),
    ),
  ];
}

/** For administrators only. */
export async function mirrorFinding({ mirror }: ApiDependencies): Promise<Finding> {
  const topic = "MIRROR";
  if (!mirror) return { topic, level: "ATTENTION", text: "none: the history has no second copy" };
  const status = await mirror.status().catch(unlessVolumeFails);
  if (!status) return { topic, level: "ATTENTION", text: "its state cannot be read" };
  const { wholeMs, lagMs, isRefused } = status;
  const state = wholeMs === undefined ? "nothing has arrived yet" : `last complete ${ageText(lagMs)}`;
  const problem =
    status.problem ||
    (isRefused && "it does not take the history of this volume") ||
    (lagMs > mirror.limits.mirrorMs && "it lags by more than mirrorMs");
  if (problem) return { topic, level: "ATTENTION", text: `${state}; ${problem}`, answer: "The mirror is behind" };
  return { topic, level: wholeMs === undefined ? "ATTENTION" : "SAFE", text: state };
}
