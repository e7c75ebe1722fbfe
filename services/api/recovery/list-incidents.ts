import { IncidentSchema } from "#gen/common_pb.js";
import { asHint } from "../../model/async/hint.js";
import { unsettledAlarmsIn } from "../../model/snapshot.js";
import { type Incident, isOfOnePath, withoutMore } from "../../monitoring/incidents/incident.js";
import { order } from "../../monitoring/incidents/ledger.js";
import type { ApiDependencies } from "../dependencies.js";
import { fitting } from "../grpc/answer-size.js";
import { checkPageSize, checkVolume, refuse } from "../grpc/fields.js";
import { toIncident } from "../grpc/incident.js";
import { fromPageToken, refuseToken, toPageToken } from "../grpc/page-token.js";
import type { Handler } from "../grpc/services.js";
import { remainsOf } from "./alarm-remains.js";

/** Form of a page token: the filter, then time and id of the last incident of the page. */
const PAGE = /^[01] \d{16}\.[0-9A-Z]{26}$/;

export const listIncidents =
  (on: ApiDependencies): Handler<"listIncidents"> =>
  async (request, { rights, signal }) => {
    const { volumeName, incidents, reports, alarms, history } = on;
    checkVolume(request.volume, volumeName);
    const size = checkPageSize(request.pageSize);
    const filter = request.unresolvedOnly ? "1" : "0";
    const token = fromPageToken(request.pageToken);
    if (token !== "" && !PAGE.test(token)) refuseToken();
    if (token !== "" && !token.startsWith(filter)) refuse("page_token", "belongs to another value of unresolved_only");
    const isAdministrator = rights.mayAdminister();
    // An alarm (an incident about mass deletion or rewriting) has file counts for a whole tree. So it is shown only to
    // callers that may read that whole tree.
    const maySee = (incident: Incident): boolean =>
      incident.alarm ? rights.mayReadAll(incident.path) : isOfOnePath(incident) && rights.mayRead(incident.path);
    if (request.alarmId !== "") {
      const incident = await alarms.incidentOf(request.alarmId);
      if (!incident?.alarm || !(isAdministrator || maySee(incident))) return {};
      const remains = await remainsOf(on, incident.id, rights);
      return { incidents: [toIncident(volumeName, incident, remains?.isUnsettled)], remains: remains?.message };
    }
    const recorded = await incidents.all();
    // Incidents must be listed even if the manifest cannot be read, so this uses the cached one.
    const catalog = history.manifests.catalogOf(history.manifests.known.manifest);
    const closed = unsettledAlarmsIn((await asHint(catalog.goodStates())) ?? []);
    const unsettled = new Set(closed.flatMap(({ good, incident }) => (good.role?.is === "good state" ? [] : incident)));
    // A death is recorded as over, since no replica knows then whether another will follow. It is open until one has.
    const missing = isAdministrator
      ? await reports.missingReplicas(
          recorded.map(({ incident }) => incident),
          signal,
        )
      : [];
    const judged = recorded.map((entry) => {
      const { resolveTimeMs: _, ...open } = entry.incident;
      return open.kind === "REPLICA_DEAD" && missing.includes(open.subject)
        ? { ...entry, incident: open as Incident }
        : entry;
    });
    const all = judged.filter(
      (entry) =>
        (isAdministrator || maySee(entry.incident)) &&
        (!request.unresolvedOnly || entry.incident.resolveTimeMs === undefined) &&
        (token === "" || order(entry) < token.slice(2)),
    );
    const messages = fitting(
      IncidentSchema,
      all
        .slice(0, size)
        .map(({ incident }) =>
          toIncident(volumeName, isAdministrator ? incident : withoutMore(incident), unsettled.has(incident.id)),
        ),
    );
    const last = all[messages.length - 1];
    return {
      incidents: messages,
      nextPageToken: last && all.length > messages.length ? toPageToken(`${filter} ${order(last)}`) : "",
    };
  };
