import { acceptLoss } from "../../integrity/verify/known-damage.js";
import type { Ledger } from "../../monitoring/incidents/ledger.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import { toIncident } from "../grpc/incident.js";
import type { Handler } from "../grpc/services.js";
import { remainsOf } from "./alarm-remains.js";

export const closeIncident =
  (on: ApiDependencies): Handler<"closeIncident"> =>
  async ({ volume, incidentId }, context) => {
    const { volumeName, alarms, history, incidents } = on;
    const { audit, rights } = context;
    checkVolume(volume, volumeName);
    const { incident, wasOpen } =
      (await retire(incidents.ledger, incidentId)) ??
      (await acceptLoss(incidents, incidentId, (await history.manifests.current()).manifest.keptForRepair.length)) ??
      (await alarms.close(incidentId));
    if (!wasOpen) audit?.changesNothing();
    audit?.concerns([incident.path]);
    const ids = (await alarms.suspects()).flatMap((each) => (each.incident === incidentId ? each.snapshots : []));
    const catalog = await history.catalog();
    const names = (await catalog.withIds(ids))
      .filter(({ path }) => rights.mayKnowSnapshots(path))
      .flatMap(({ name, role }) => (!role || role.is === "restore point" ? name : []));
    const good = (await catalog.formerGoodStates()).find(({ role }) => role?.is === "former good state" && role.incident === incidentId);
    const scope = wasOpen && good ? await alarms.scopeOf(good) : undefined;
    return {
      incident: toIncident(volumeName, incident),
      suspects: wasOpen || ids.length > 0 ? { names } : undefined,
      remains: scope && (await remainsOf(on, scope, context)),
    };
  };

/** Ends the outage of a dead replica (see `isRetirement`). Undefined for any other incident. */
async function retire(ledger: Ledger, id: string) {
  const { incident } = (await ledger.all()).find((each) => each.incident.id === id) ?? {};
  if (incident?.kind !== "REPLICA_DEAD") return undefined;
  const resolveTimeMs = Math.max(Date.now(), incident.createTimeMs + 1);
  const wasOpen = await ledger.resolve(id, resolveTimeMs);
  return { incident: wasOpen ? { ...incident, resolveTimeMs } : incident, wasOpen };
}
