/** The figures behind a verdict, for `status --json`. Each part has only what the caller may see. */
import {
  AdminService,
  type GetVersionResponse,
  OutageKind,
  SafefileError,
  type TreeCoverage,
  type Verdict,
  VerdictLevel,
  VerdictTopic,
} from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { incidentDocument, msOf, nameOf, timeText } from "../shown.js";

/** A part that cannot be fetched is named in `notKnown`. The verdict does not depend on it. */
export async function statusDetails(context: CommandContext, path: string, verdict: Verdict) {
  const notKnown: Record<string, string> = {};
  const { client, signal } = context;
  const caller = client.call(AdminService.method.getVersion, {}, { signal });
  const orUnknown = <Part>(field: string, part: (caller: GetVersionResponse) => Promise<Part>) =>
    caller.then(part).catch((error: unknown) => {
      if (!(error instanceof SafefileError) || signal.aborted) throw error;
      notKnown[field] = error.message;
      return undefined;
    });
  const [cluster, trees, mirror] = await Promise.all([
    orUnknown("cluster", async ({ mayAdminister }) => (mayAdminister ? await clusterDocument(context) : undefined)),
    orUnknown("trees", async () => (await client.captures.coverage(path, { signal })).map(treeDocument)),
    orUnknown("mirror", async ({ mayAdminister, hasMirror }) => {
      if (!mayAdminister) return undefined;
      return hasMirror ? await mirrorDocument(context, verdict) : null;
    }),
  ]);
  const alarms = verdict.findings.flatMap(({ alarm }) => (alarm ? [incidentDocument(alarm)] : []));
  return { cluster, trees, mirror, alarms, notKnown };
}

async function clusterDocument({ client, volume, signal }: CommandContext) {
  const request = { volume, availabilityOnly: true };
  const { availability } = await client.call(AdminService.method.getReport, request, { signal });
  const { replicasServing, outages } = availability!;
  return {
    replicasServing,
    outages: outages.map(({ kind, address, message, incarnation, lastSeenTime, replicas }) => ({
      kind: nameOf(OutageKind, kind),
      address,
      message,
      incarnation,
      lastSeenTime: timeText(lastSeenTime),
      replicas,
    })),
  };
}

const treeDocument = ({ path, schedule, captureTime, problem, ...points }: TreeCoverage) => ({
  path,
  intervalMs: schedule?.interval ? msOf(schedule.interval) : null,
  captureTime: timeText(captureTime),
  problem,
  restorePoints: points.restorePointCount,
  oldestRestorePointTime: timeText(points.oldestRestorePointTime),
  newestRestorePointTime: timeText(points.newestRestorePointTime),
});

async function mirrorDocument({ client, signal }: CommandContext, { findings }: Verdict) {
  const { completeTime, lag, problem } = await client.getMirror({ signal });
  const found = findings.find(({ topic, level }) => topic === VerdictTopic.MIRROR && level !== VerdictLevel.SAFE);
  return { completeTime: timeText(completeTime), lagMs: lag ? msOf(lag) : 0, problem: problem || (found?.text ?? "") };
}
