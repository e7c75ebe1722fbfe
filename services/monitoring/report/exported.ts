import { INCIDENT_KINDS } from "../incidents/incident.js";
import { onExport } from "../telemetry/gauges.js";
import type { ReportSources } from "./reports.js";

/**
 * Exports the replica's current state as metrics. Each source has its own callback, so that a hung source does not hold
 * back the metrics of the others.
 */
export function exportState(sources: ReportSources): void {
  const { recorder } = sources;
  onExport((observe) => {
    const { user, system } = process.cpuUsage();
    observe("processor", user / 1e6, { "cpu.mode": "user" });
    observe("processor", system / 1e6, { "cpu.mode": "system" });
    observe("memory", process.memoryUsage.rss());
    observe("uptime", process.uptime());
    observe("delayP99", recorder.delay.p99Ms / 1000);
    observe("delayMax", recorder.delay.maxMs / 1000);
    observe("volumeLatency", recorder.latencyMs / 1000);
    const { operations, restores, journalBytes, replayBytes } = recorder.gauges();
    observe("operations", operations);
    observe("restores", restores);
    observe("journal", journalBytes);
    observe("replay", replayBytes);
  });
  // The SDK exports a series for ever, with its last value. So those of a server's former roles must stay current.
  const roles = new Map<string, Set<string>>();
  onExport(async (observe) => {
    for (const { address: server, role: present, latencyMs } of await sources.redis()) {
      roles.set(server, (roles.get(server) ?? new Set<string>()).add(present));
      for (const role of roles.get(server)!) {
        observe("redisUp", Number(latencyMs !== undefined), { server, role });
        if (latencyMs !== undefined) observe("redisLatency", latencyMs / 1000, { server, role });
      }
    }
  });
  onExport(async (observe) => {
    const found = await sources.fileSystem.read();
    if (!found) return;
    observe("volumeSize", found.value.sizeBytes);
    observe("volumeFree", found.value.freeBytes);
    const { history } = found.value;
    if (!history) return;
    observe("volumeSize", history.sizeBytes, { root: "history" });
    observe("volumeFree", history.freeBytes, { root: "history" });
  });
  onExport(async (observe) => {
    const found = await sources.backupBytes.read();
    if (!found) return;
    observe("logical", found.value.logicalBytes);
    observe("stored", found.value.storedBytes);
  });
  onExport(async (observe) => {
    const found = await sources.incidents.read();
    if (!found) return;
    for (const kind of INCIDENT_KINDS) {
      const newestFirst = found.value.filter((incident) => incident.kind === kind);
      observe("incidentsOpen", newestFirst.filter(({ resolveTimeMs }) => resolveTimeMs === undefined).length, { kind });
      observe("incidentLast", (newestFirst[0]?.createTimeMs ?? 0) / 1000, { kind });
    }
  });
}
