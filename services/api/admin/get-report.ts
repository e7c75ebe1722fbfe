import { create } from "@bufbuild/protobuf";
import { durationMs, timestampFromMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "#gen/admin_service_pb.js";
import { type AvailabilityReport, reportedAddressOf } from "../../monitoring/report/availability.js";
import { HOUR_MS, MINUTE_MS, WINDOW_MS_MAX } from "../../monitoring/report/page.js";
import type { ReportedReplica } from "../../monitoring/report/reports.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkVolume, refuse } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";
import { toActivity, toCallers, toMembers } from "./activity.js";

export const getReport =
  ({ volumeName, reports, history }: ApiDependencies): Handler<"getReport"> =>
  async (request, { signal }) => {
    checkVolume(request.volume, volumeName);
    const windowMs = request.window ? durationMs(request.window) : HOUR_MS;
    if (windowMs < MINUTE_MS || windowMs > WINDOW_MS_MAX) refuse("window", "must be from a minute to 7 days");
    if (request.purgeProgressId !== "") {
      const purge = history.purges.get(request.purgeProgressId);
      return {
        snapshotTime: timestampFromMs(Date.now()),
        purgeProgress: purge && {
          stage: v1.PurgeStage[purge.stage],
          revisionsDone: BigInt(purge.done),
          revisionsTotal: BigInt(purge.total),
        },
      };
    }
    if (request.availabilityOnly)
      return {
        snapshotTime: timestampFromMs(Date.now()),
        availability: toAvailability(await reports.availability(signal)),
      };
    const report = await reports.make(windowMs, signal);
    const { window, fileSystem, backup, replicas } = report;
    const incidents: Record<string, bigint> = {};
    for (const { kind, createTimeMs } of report.incidents)
      if (createTimeMs >= window.startMs) incidents[kind] = (incidents[kind] ?? 0n) + 1n;
    return {
      snapshotTime: timestampFromMs(report.timeMs),
      volume: {
        volume: volumeName,
        volumeId: report.format.volumeId,
        formatVersion: report.format.version,
        fileSystem: fileSystem?.type,
        reachable: fileSystem !== undefined,
        readOnly: fileSystem?.isReadOnly,
        bytesTotal: toInt64(fileSystem?.sizeBytes),
        bytesFree: toInt64(fileSystem?.freeBytes),
        historyBytesTotal: toInt64(fileSystem?.history?.sizeBytes),
        historyBytesFree: toInt64(fileSystem?.history?.freeBytes),
        paths: toInt64(backup?.value.paths),
        revisions: toInt64(backup?.value.revisions),
        storeBytes: toInt64(backup?.value.storedBytes),
        logicalBytes: toInt64(backup?.value.logicalBytes),
        countTime: backup && timestampFromMs(backup.timeMs),
        latency: toDuration(report.volumeLatencyMs),
      },
      replicas: replicas.map(toReplica),
      redis: report.redis.map(({ address, role, isVoting, latencyMs }) => ({
        address,
        role,
        reachable: latencyMs !== undefined,
        voting: isVoting,
        latency: latencyMs === undefined ? undefined : toDuration(latencyMs),
      })),
      incidentsUnresolved: toInt64(report.incidents.filter(({ resolveTimeMs }) => resolveTimeMs === undefined).length),
      locksHeld: toInt64(report.locks?.held),
      locksWaiting: toInt64(report.locks?.waiting),
      restoresActive: toInt64(replicas.reduce((sum, { status }) => sum + (status.load?.restores ?? 0), 0)),
      windowStartTime: timestampFromMs(window.startMs),
      activity: toActivity(window.total),
      methods: toMembers(window.total, "call"),
      kinds: toMembers(window.total, "operation"),
      ...toCallers(window.total),
      step: toDuration(window.stepMs),
      series: (request.includeSeries ? window.steps : []).map((figures, at) => ({
        startTime: timestampFromMs(window.startMs + at * window.stepMs),
        activity: toActivity(figures),
      })),
      incidents,
      warnings: report.warnings,
      availability: toAvailability(report.availability),
    };
  };

/** Clamps to int64. Elastic file systems report a size of 8 EiB, which is just out of range. */
const toInt64 = (value = 0): bigint => (value >= 2 ** 63 ? 2n ** 63n - 1n : BigInt(value));

const toAvailability = ({ replicasServing, outages }: AvailabilityReport): v1.Availability =>
  create(v1.AvailabilitySchema, {
    replicasServing,
    outages: outages.map(({ kind, seenMs, ...outage }) => ({
      ...outage,
      kind: v1.OutageKind[kind],
      lastSeenTime: seenMs === undefined ? undefined : timestampFromMs(seenMs),
    })),
  });

const toReplica = ({ incarnation, status, status: { load }, isSilent, figures }: ReportedReplica): v1.ReplicaReport =>
  create(v1.ReplicaReportSchema, {
    incarnation,
    host: status.host,
    address: reportedAddressOf({ incarnation, status }),
    silent: isSilent,
    version: status.version,
    state: v1.ReplicaState[status.state],
    startTime: timestampFromMs(status.startMs),
    heartbeatTime: timestampFromMs(status.timeMs),
    operationsActive: toInt64(load?.operations),
    operationsWaiting: toInt64(load?.waiting),
    streamsOpen: toInt64(load?.streams),
    memoryBytes: toInt64(load?.memoryBytes),
    journalBytes: toInt64(status.journalBytes),
    replayBytes: toInt64(load?.replayBytes),
    activity: toActivity(figures),
    callsPerSecond: load?.callsPerSecond,
    operationsPerSecond: load?.operationsPerSecond,
    processorCores: load?.processorCores,
    tasks: (load?.tasks ?? []).map(({ name, ageMs, awaited }) => ({
      name,
      age: toDuration(ageMs),
      ...(awaited && { waitsFor: awaited.what, wait: toDuration(awaited.ms) }),
    })),
  });
