import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import { toIncident } from "../grpc/incident.js";
import type { Handler } from "../grpc/services.js";

export const closeIncident =
  ({ volumeName, alarms, history }: ApiDependencies): Handler<"closeIncident"> =>
  async ({ volume, incidentId }, { audit, rights }) => {
    checkVolume(volume, volumeName);
    const { incident, wasOpen } = await alarms.close(incidentId);
    if (!wasOpen) audit?.changesNothing();
    audit?.concerns([incident.path]);
    const ids = (await alarms.suspects()).flatMap((each) => (each.incident === incidentId ? each.snapshots : []));
    const names = (await history.snapshots())
      .filter(({ id, path }) => ids.includes(id) && rights.mayKnowSnapshots(path))
      .flatMap(({ name, role }) => (!role || role.is === "restore point" ? name : []));
    return { incident: toIncident(volumeName, incident), suspects: wasOpen || ids.length > 0 ? { names } : undefined };
  };
