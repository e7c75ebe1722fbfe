import { acceptLoss } from "../../integrity/verify/known-damage.js";
import { waitFor } from "../../model/async/waiting.js";
import type { Incident } from "../../monitoring/incidents/incident.js";
import type { Ledger } from "../../monitoring/incidents/ledger.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkPosition, checkVolume } from "../grpc/fields.js";
import { toIncident } from "../grpc/incident.js";
import type { Handler } from "../grpc/services.js";
import { JUDGEMENT_MS_MAX } from "../snapshots/messages.js";
import { remainsOf } from "./alarm-remains.js";

/** How long the call waits for a count, which goes on without it. It is well below the deadline that clients give. */
const COUNT_WAIT_MS_MAX = 5_000;

export const closeIncident =
  (on: ApiDependencies): Handler<"closeIncident"> =>
  async ({ volume, incidentId, dryRun, acceptFiles }, { audit, rights, signal }) => {
    const { volumeName, alarms, alarmCounts, history, incidents } = on;
    checkVolume(volume, volumeName);
    const filesAccepted = acceptFiles === undefined ? undefined : checkPosition(acceptFiles, "accept_files");
    const { incident, wasOpen } = dryRun
      ? { incident: await examine(on, incidentId), wasOpen: false }
      : ((await retire(incidents.ledger, incidentId)) ??
        (await acceptLoss(incidents, incidentId, (await history.manifests.current()).manifest.keptForRepair.length)) ??
        (await alarms.close(incidentId, filesAccepted)));
    const { role } = (await alarms.scopeWith(incidentId))?.good ?? {};
    const isUnsettled = role?.is === "former good state" && role.outcome === "unsettled";
    if (!wasOpen && (dryRun || !isUnsettled)) audit?.changesNothing();
    audit?.concerns([incident.path]);
    if (!incident.alarm) return { incident: toIncident(volumeName, incident) };

    const { counted } = role && (dryRun || isUnsettled) ? await alarmCounts.start(incidentId) : {};
    const isCounted = counted && (await waitFor(counted, COUNT_WAIT_MS_MAX, signal));
    const remains = await remainsOf(on, incidentId, rights, isCounted ? await counted : undefined);
    const shown = { incident: toIncident(volumeName, incident, remains?.isUnsettled), remains: remains?.message };
    if (dryRun) return shown;
    const suspects = await alarms.suspectsOf(incidentId, incident.path, JUDGEMENT_MS_MAX);
    const names = suspects
      .filter(({ path }) => rights.mayKnowSnapshots(path))
      .flatMap(({ name, role }) => (!role || role.is === "restore point" ? name : []));
    return { ...shown, suspects: wasOpen || role || suspects.length > 0 ? { names } : undefined };
  };

/** For a dry run: the incident, if it is of a kind that a person closes. */
async function examine({ alarms }: ApiDependencies, id: string): Promise<Incident> {
  const incident = await alarms.incidentOf(id);
  return incident?.kind === "REPLICA_DEAD" || incident?.kind === "CORRUPTION" ? incident : await alarms.closable(id);
}

/** Ends the outage of a dead replica (see `isRetirement`). Undefined for any other incident. */
async function retire(ledger: Ledger, id: string) {
  const { incident } = (await ledger.all()).find((each) => each.incident.id === id) ?? {};
  if (incident?.kind !== "REPLICA_DEAD") return undefined;
  const resolveTimeMs = Math.max(Date.now(), incident.createTimeMs + 1);
  const wasOpen = await ledger.resolve(id, resolveTimeMs);
  return { incident: wasOpen ? { ...incident, resolveTimeMs } : incident, wasOpen };
}
