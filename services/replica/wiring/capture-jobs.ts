import { resolve } from "node:path";
import type { Logger } from "pino";
import { AlarmCounts } from "../../capture/alarms/alarm-counts.js";
import { Alarms } from "../../capture/alarms/alarms.js";
import { CaptureGuard } from "../../capture/alarms/capture-guard.js";
import { CaptureJobs } from "../../capture/capture-jobs.js";
import { DueCaptures } from "../../capture/due-captures.js";
import { LossFiles } from "../../capture/engine/loss-files.js";
import { ExcludeCheck } from "../../capture/exclude-check.js";
import { CAPTURES } from "../../capture/job.js";
import { LostSchedules } from "../../capture/lost-schedules.js";
import { RestorePoints } from "../../capture/restore-points.js";
import { ScheduleStore } from "../../capture/schedule-store.js";
import { Status } from "../../capture/status.js";
import type { Config } from "../../config/config.js";
import { type JobAccess, jobRights } from "../../jobs/job-rights.js";
import { JobStore } from "../../jobs/job-store.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import { countCapture } from "../../monitoring/telemetry/captures.js";
import { deploymentOf } from "../../read/query/link-above.js";
import type { Engine } from "./engine.js";

const METHOD = "CaptureService/StartCapture";

/**
 * Builds the components for captures, the jobs that scan a tree and record other programs' changes. It connects them to
 * the storage engine, access policies, audit trail, incidents and metrics.
 */
export function buildCapturing(
  engine: Engine,
  limits: Config,
  options: JobAccess & { readonly incidents: Incidents; readonly log: Logger },
) {
  const { trail, incidents, log } = options;
  const store = new JobStore(engine.volume, CAPTURES);
  const schedules = new ScheduleStore(store, engine.scheduleCatalog, (path) => deploymentOf(engine.files, path));
  const files = new LossFiles(engine.volume);
  const alarms = new Alarms(engine, incidents, files, (incident, alarm) =>
    log.warn({ incident, alarm }, "an alarm is open"),
  );
  const alarmCounts = new AlarmCounts({
    ...engine,
    alarms,
    lossFiles: files,
    limits,
    warn: (what, error) => log.warn({ error: String(error) }, what),
  });
  const captureGuard = new CaptureGuard(
    { ...engine, files, alarms, limits, wallMs: () => Date.now() },
    schedules,
    alarmCounts,
  );
  const jobs: CaptureJobs = new CaptureJobs({
    ...engine,
    jobs: store,
    captureGuard,
    restorePoints: new RestorePoints(engine.history, schedules),
    rights: jobRights(options, () => ({ method: METHOD })),
    limits,
    warn: (what, capture, error) => log.warn({ capture, err: error }, what),
    onEnded: (view) => {
      const { isScheduled = false } = view.job.request;
      countCapture(view.status.progress.state, isScheduled);
      if (isScheduled) dueCaptures.ended(view);
    },
  });
  const dueCaptures = new DueCaptures({
    schedules,
    jobs,
    incidents,
    clocks: { wallMs: () => Date.now(), monotonicMs: () => performance.now() },
    onStarted: ({ id, traceId, request: { identity, path } }) =>
      trail?.record({
        kind: "call",
        method: METHOD,
        identity,
        paths: [path],
        traceId,
        note: `by schedule, as job ${id}`,
      }),
    onNotStarted: (error) => {
      countCapture("FAILED", true);
      log.warn({ error: String(error) }, "a scheduled capture cannot start");
    },
  });
  return {
    jobs,
    schedules,
    dueCaptures,
    lostSchedules: new LostSchedules(engine.volume, schedules, incidents),
    alarms,
    alarmCounts,
    captureGuard,
    status: new Status(engine),
    excludeCheck: new ExcludeCheck(engine, resolve(limits.volumeRoot)),
  };
}
