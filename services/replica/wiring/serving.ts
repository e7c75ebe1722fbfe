import type { Logger } from "pino";
import type { Access } from "../../access/access.js";
import { callsMaxOf } from "../../admission/quotas.js";
import { adminService } from "../../api/admin/service.js";
import { captureService } from "../../api/capture/service.js";
import { ContentSender } from "../../api/content-sender.js";
import type { ApiDependencies } from "../../api/dependencies.js";
import { withDeployedPaths } from "../../api/deployed/services.js";
import { CopySources } from "../../api/file-ops/copies.js";
import { fileOpsService } from "../../api/file-ops/service.js";
import { Calls } from "../../api/grpc/call.js";
import { admitLocalProxy, admitLocalUser, checksProxyUser } from "../../api/grpc/local-user.js";
import { Server } from "../../api/grpc/server.js";
import type { Services } from "../../api/grpc/services.js";
import { historyService } from "../../api/history/service.js";
import { lockService } from "../../api/locks/service.js";
import { Mutations } from "../../api/mutations.js";
import { recoveryService } from "../../api/recovery/service.js";
import { snapshotService } from "../../api/snapshots/service.js";
import { treeService } from "../../api/trees/service.js";
import type { Config } from "../../config/config.js";
import { carryPolicies } from "../../history/retention/policy-moves.js";
import { Verifier } from "../../integrity/verify/verifier.js";
import type { Broken } from "../../locks/client-locks/broken.js";
import { LockFeed } from "../../locks/client-locks/feed.js";
import type { HistoryRootLag } from "../../mirror/history-root-lag.js";
import type { Mirror } from "../../mirror/mirror.js";
import { type Audit, buildAudit } from "../../monitoring/audit/audit.js";
import { MoveEndFinder } from "../../read/query/move-ends.js";
import { RecentChanges } from "../../read/query/state/recent-changes.js";
import { States } from "../../read/query/state/states.js";
import { TreeLogs } from "../../read/query/state/tree-logs.js";
import { Trees } from "../../read/query/tree.js";
import { ChangeChains } from "../../read/watch/chains.js";
import { Feed } from "../../read/watch/feed.js";
import { Watches } from "../../read/watch/watches.js";
import { Exports } from "../../restore/tar/exports.js";
import { Imports } from "../../restore/tar/imports.js";
import { defaultOwnershipOf } from "../../volume/default-ownership.js";
import { storeMarkOf } from "../../volume/store/store-mark.js";
import { HeadRepairs } from "../head-repairs.js";
import type { Monitoring } from "../monitoring.js";
import type { Notices } from "../notices.js";
import type { ReplicaState } from "../state.js";
import { buildCapturing } from "./capture-jobs.js";
import type { Engine } from "./engine.js";
import { buildRestores } from "./restore-jobs.js";
import { buildTreeJobs } from "./tree-jobs.js";

/**
 * The most entries of a directory that MoveFile or DeleteFile handle in one ordinary operation. A bigger directory
 * needs a large transaction. The .proto files document this number.
 */
const TREE_ENTRIES_MAX = 1000;

/** The components of the replica that the gRPC handlers use. */
export interface Served {
  readonly engine: Engine;
  readonly notices: Notices;
  readonly monitoring: Monitoring;
  readonly mirror: Mirror | undefined;
  readonly rootLag: HistoryRootLag | undefined;
}

function auditOf(engine: Engine, notices: Notices, config: Config, log: Logger, { callers, policies }: Access): Audit {
  const isRecording =
    config.audit === "auto" ? Boolean(callers || policies || config.auditReads) : config.audit === "on";
  return buildAudit(
    engine,
    { ...config, isRecording },
    {
      anchored: (anchor) => log.info({ anchor }, "the audit trail is sealed"),
      failed: (error) => {
        log.error({ error: String(error) }, "the audit trail cannot be written; it is tried again");
        notices.auditFailed();
      },
      written: () => notices.auditWritten(),
    },
  );
}

/** Joins the engine to the handlers of the services. */
export function serve(
  { engine, notices, monitoring: { reports }, mirror, rootLag }: Served,
  config: Config,
  log: Logger,
  state: ReplicaState,
  access: Access,
) {
  const { journals, index, leases, heads, files, revisions, clientLocks } = engine;
  const { volumeName, auditReads } = config;
  const audit = auditOf(engine, notices, config, log, access);
  const { trail } = audit;
  const imports = new Imports(engine, config);
  const around = { ...access, trail, aborting: state.aborting, archives: imports, log };
  const restores = buildRestores(engine, config, {
    ...around,
    onEnded: ({ job: { request }, status: { progress } }) => {
      if (request.dryRun || progress.filesRestored + progress.filesDeleted === 0) return;
      if (progress.alarm && request.target === undefined) void capturing.alarmCounts.afterRuin(progress.alarm);
      // An undo without a path would have to check every alarm of the volume. The next capture checks those of its tree.
      if (request.undo && request.path === "") return;
      void capturing.alarmCounts.afterChange(request.target ?? request.path, { isRescue: !!request.rescue });
    },
  });
  const mutations = new Mutations(
    volumeName,
    config,
    {
      submit: engine.submit,
      carryPolicies: (record, mover) =>
        carryPolicies(engine.history.manifests, record, (tree) => engine.managed.within(tree), mover),
    },
    engine.uploads,
    files,
    state,
    leases,
    clientLocks,
    engine.contents,
  );
  const onWatchError = (error: unknown): void => log.warn({ error: String(error) }, "watches of files");
  const chains = new ChangeChains(revisions, heads, journals.packed);
  const caughtUp = (signal: AbortSignal): Promise<void> => engine.announcer.caughtUp(signal);
  const feed = new Feed(index, onWatchError);
  const treeLogs = new TreeLogs();
  feed.heard.subscribe((after, page) => treeLogs.hear(after, page));
  const watches = new Watches(feed, index.changes, chains, config, onWatchError, caughtUp);
  const onBroken = (broken: Broken, identity: string, traceId: string): Promise<void> => {
    const { line, outcome, reason, requestId } = broken;
    const { id: lock, targets } = line.entry;
    log.warn({ lock, targets, identity, reason, outcome, requestId, traceId }, "a lock was broken");
    return notices.lockBroken(broken, identity, traceId);
  };
  const { incidents } = notices;
  const capturing = buildCapturing(engine, config, { ...around, incidents });
  const treeJobs = buildTreeJobs(engine, config, around);
  const verifier = new Verifier(engine, config, incidents, {
    verified: (counts) => log.info(counts, "the store was verified"),
    warn: (what, error) => log.warn({ error: String(error) }, what),
  });
  const headRepairs = new HeadRepairs(verifier, engine.history);
  engine.backups.damaged.subscribe((head) => {
    notices.backupDamaged(head);
    headRepairs.add(head.path);
  });
  const states = new States({
    ...engine,
    recent: new RecentChanges(engine.volume, journals, engine.checkpoints, config.recordBytesMax),
    treeLogs,
    log: index.changes,
    caughtUp,
    largeClaims: () => engine.archive.manifests.known.manifest.claims ?? [],
  });
  const on: ApiDependencies = {
    ...engine,
    volumeName,
    storeMark: storeMarkOf(config.volumeRoot),
    limits: config,
    replica: state,
    aborting: state.aborting,
    mutations,
    copies: new CopySources(files, revisions),
    trees: new Trees(engine.volume, TREE_ENTRIES_MAX),
    reading: new ContentSender(volumeName, files, revisions, engine.store, defaultOwnershipOf(config.volumeRoot)),
    moveEnds: new MoveEndFinder(journals, revisions),
    states,
    watches,
    past: engine,
    exports: new Exports({ ...engine, states }, (error) => notices.failed(error)),
    imports,
    restores,
    treeJobs,
    captureJobs: capturing.jobs,
    schedules: capturing.schedules,
    status: capturing.status,
    captureGuard: capturing.captureGuard,
    alarms: capturing.alarms,
    alarmCounts: capturing.alarmCounts,
    excludeCheck: capturing.excludeCheck,
    lockFeed: new LockFeed(leases, clientLocks.records, config),
    onBroken,
    verifier,
    mirror,
    rootLag,
    takesChanges: (): boolean => server.health.facts.takesChanges === true,
    incidents,
    reports,
    audit,
  };
  const services: Services = withDeployedPaths(on, {
    fileOps: fileOpsService(on),
    recovery: recoveryService(on),
    trees: treeService(on),
    capture: captureService(on),
    snapshots: snapshotService(on),
    history: historyService(on),
    locks: lockService(on),
    admin: adminService(on),
  });
  const calls = new Calls(
    { ...config, callsMax: callsMaxOf(config) },
    {
      error: (error, method, traceId) => log.error({ err: error, method, traceId }, "unexpected failure"),
      failed: (failure, traceId) => {
        // Record no incident during recovery: calls are refused then although nothing is wrong with the volume.
        if (state.hasRecovered) notices.failed(failure, traceId);
      },
      scheduler: engine.scheduler,
      callers: access.callers,
      admitAnonymous:
        config.front === "none" ? (wire) => admitLocalUser(wire, Boolean(config.identityFile)) : undefined,
      admitProxy: checksProxyUser(config) ? admitLocalProxy : undefined,
      policies: access.policies,
      auditing: trail && { trail, auditReads },
      get volumeAnswers() {
        return state.volumeAnswers;
      },
      refusalOf: (row, request) => state.refusalOf(row, request),
    },
  );
  const server = new Server(calls, services, config, access.tls, (url) => log.info({ url }, "the console listens"));
  return { audit, restores, capturing, treeJobs, imports, verifier, headRepairs, watches, server };
}
