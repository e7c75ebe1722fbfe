import { AdminService, type GetVersionResponse, OutageKind } from "@safefile/client";
import { type CommandContext, count } from "../command-context.js";
import { outageText } from "../report/sections.js";
import { nameOf, timeText } from "../shown.js";

const line = (title: string, text: string): string => title.padEnd(16) + text;

/**
 * Builds the section of `status` about replicas and Redis servers. It is empty unless the caller is an administrator.
 */
export async function clusterPart({ client, volume, signal }: CommandContext, { mayAdminister }: GetVersionResponse) {
  if (!mayAdminister) return { document: {}, lines: [] };
  const request = { volume, availabilityOnly: true };
  const { availability } = await client.call(AdminService.method.getReport, request, { signal });
  const { replicasServing, outages } = availability!;
  const documents = outages.map(({ kind, address, message, incarnation, lastSeenTime, replicas }) => ({
    kind: nameOf(OutageKind, kind),
    address,
    message,
    incarnation,
    lastSeenTime: timeText(lastSeenTime),
    replicas,
  }));
  return {
    document: { cluster: { replicasServing, outages: documents } },
    lines: [
      line("cluster", `${count(replicasServing, "replica")} serving${outages.length === 0 ? ", no outage" : ""}`),
      ...outages.map((outage) => line("OUTAGE", outageText(outage))),
    ],
  };
}
