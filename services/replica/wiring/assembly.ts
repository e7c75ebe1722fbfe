import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { openAccess } from "../../access/access.js";
import { CertificateEnds } from "../../access/certificate-ends.js";
import { openRedisLogin } from "../../access/redis-login.js";
import { assertCallersKnown, checksProxyUser } from "../../api/grpc/local-user.js";
import type { Config } from "../../config/config.js";
import { NamedFiles } from "../../config/named-files.js";
import { meaningOf, redisServer } from "../../errors/index.js";
import { openPaired } from "../../history/pairing.js";
import { Index } from "../../index/redis/index.js";
import { Peers } from "../../index/redis/peers.js";
import { Placement } from "../../index/redis/placement.js";
import { RollCall } from "../../index/redis/roll-call.js";
import { LockRecords } from "../../locks/client-locks/records.js";
import { Leases } from "../../locks/leases/leases.js";
import { HistoryRootLag } from "../../mirror/history-root-lag.js";
import { assertNotLost } from "../../mirror/lost-volume.js";
import { openMirrorStore } from "../../mirror/stores/open-store.js";
import { within } from "../../model/async/waiting.js";
import type { DependencyReport } from "../../model/dependency-report.js";
import { Ledger } from "../../monitoring/incidents/ledger.js";
import { watchLeases } from "../../monitoring/telemetry/locks.js";
import { observer, unobserved } from "../../monitoring/telemetry/observer.js";
import { measuring } from "../../monitoring/telemetry/operations.js";
import { isMeasured } from "../../monitoring/telemetry/register.js";
import { Endpoint } from "../../monitoring/webhook/endpoint.js";
import { connectAs } from "../../redis/connecting.js";
import { Servers } from "../../redis/servers.js";
import { isAlone } from "../../storage/protocol/incarnation.js";
import { UnpublishedError } from "../../storage/protocol/unpublished.js";
import { remakeDirectories } from "../../storage/recovery/directories.js";
import { ExpendableFiles } from "../../volume/expendable.js";
import type { OnDurabilityError } from "../../volume/handle.js";
import type { PosixVolume } from "../../volume/posix.js";
import { thisHost } from "../../volume/process.js";
import { Reserve } from "../../volume/reserve/reserve.js";
import { codeOf, type DurabilityError } from "../../volume/volume.js";
import { ContentRules } from "../../write/content-rules/content-rules.js";
import { notPublished } from "../../write/pipeline/published.js";
import { clockNotices, noticeHeld } from "../clock-notices.js";
import { Dependencies } from "../dependencies.js";
import { KeySpace } from "../key-space.js";
import { Monitoring } from "../monitoring.js";
import { NewVolumeGuard } from "../new-volume-guard.js";
import { Notices } from "../notices.js";
import { readPackKeys } from "../pack-keys.js";
import { migrateAtStart } from "../start-migration.js";
import type { ReplicaState } from "../state.js";
import { StoreGuard } from "../store-guard.js";
import { buildEngine } from "./engine.js";
import { buildMirror } from "./mirroring.js";
import { type Served, serve } from "./serving.js";
import { assertServable } from "./storage.js";

/**
 * How far a file's timestamp may lag behind the clock on a local volume. It is the safety margin when the remaining
 * lifetime of a client lock is computed from the lock's file.
 */
const CLOCK_MS = 50;

/** The parts that `Replica` starts, watches and stops. */
export interface Components extends Served, Readonly<ReturnType<typeof serve>> {
  readonly volume: PosixVolume;
  readonly redis: Servers;
  readonly peers: Peers;
  readonly placement: Placement;
  readonly rollCall: RollCall;
  readonly redisReport: DependencyReport;
  readonly keySpace: KeySpace;
  readonly newVolume: NewVolumeGuard;
  readonly files: NamedFiles;
  readonly guard: StoreGuard;
}

/** After a failed fsync, how long the exit waits for the incident to be written. That write may fail or hang, too. */
const FAIL_STOP_MS = 500;

const VOLUME_RETRY_MS = 500;

/** Opens the volume. While its file server does not answer, as after a power cut of all machines, this waits. */
async function openVolume(
  config: Config,
  log: Logger,
  newVolume: NewVolumeGuard,
  onDurabilityError: OnDurabilityError,
): Promise<PosixVolume> {
  for (let isFirst = true; ; isFirst = false) {
    try {
      await assertNotLost(config);
      return await newVolume.open(() => openPaired(config, onDurabilityError));
    } catch (error) {
      if (meaningOf(codeOf(error) ?? "") !== "disconnected") throw error;
      if (isFirst) log.warn({ error: String(error) }, "the file server of the volume does not answer; waiting for it");
      await sleep(VOLUME_RETRY_MS);
    }
  }
}

/** Builds all parts of a replica and joins them; nothing is served or recovered yet. */
export async function assemble(config: Config, log: Logger, state: ReplicaState): Promise<Components> {
  let parts: Components | undefined;
  const files = new NamedFiles({
    renewed: (what) => {
      log.info({ what }, "changed files are in use");
      parts?.server.calls.recheck();
    },
    refused: (what, error) => {
      log.error({ error }, "changed files cannot be used");
      parts?.notices.fileRefused(what, error);
    },
    accepted: (what) => parts?.notices.fileAccepted(what),
  });
  const failures = new Dependencies(log);
  const dependencies = failures.reportAs("ACCESS");
  // Load the configured files first: a replica with an invalid one must not start.
  const access = await openAccess(config, files, dependencies);
  const takesCredentials = config.identityFile !== undefined || config.tlsClientCaFile !== undefined;
  if (!takesCredentials && (config.front === "none" || checksProxyUser(config)))
    await assertCallersKnown(config.listen);
  const redisLogin = await openRedisLogin(config, files);
  const contentRules = await ContentRules.open(config, files);
  const endpoint = await Endpoint.open(config, files);
  const packs = { keys: await readPackKeys(config) };
  const store = await openMirrorStore(config);
  const failStop = (reason: string): void => {
    if (!parts) {
      state.leave(reason);
      return;
    }
    // Close all connections first, so that no further change can be acknowledged (I10). It is then safe to delay the
    // exit while the incident is recorded.
    parts.server.disconnect();
    const recorded = within(FAIL_STOP_MS, parts.notices.durabilityLost()).catch(() => undefined);
    void Promise.all([parts.guard.explain(reason), recorded]).then(([cause]) => state.leave(cause));
  };
  const onDurabilityError = (error: DurabilityError): void =>
    failStop(`a file cannot be made durable: ${String(error.cause)}`);
  const indexUrls = config.indexUrl === undefined ? config.redisUrls : [config.indexUrl];
  const connectFor = (id: string) => connectAs(() => redisLogin.value, id);
  const newVolume = new NewVolumeGuard(config, indexUrls, connectFor);
  const volume = await openVolume(config, log, newVolume, onDurabilityError);
  log.info({ kind: volume.kind, why: volume.kindReason }, `the volume counts as a ${volume.kind} one`);
  const migrate = await migrateAtStart(volume, config, log, access);
  // Check this before connecting to Redis. `KeySpace.open` may give the volume a new id, and a replica must not modify
  // a volume that it cannot serve.
  await assertServable(volume, packs);
  const remade = await remakeDirectories(volume);
  if (remade.length > 0) log.warn({ directories: remade }, "directories of .safefile were missing, and are made again");
  const onRedisError = (error: Error): void => log.warn({ error: error.message }, "redis");
  const indexLimits = { ...config, commandTimeoutMs: config.indexTimeoutMs };
  const indexAt =
    (url: string) =>
    (id: string, onError: (error: Error) => void, connect = connectFor(id)): Index =>
      new Index(url, id, indexLimits, onError, connect);
  const keySpace = await KeySpace.open(volume, config, indexUrls.map(indexAt));
  const { volumeId } = keySpace;
  const redisReport = failures.reportAs("INDEX");
  const redis: Servers = new Servers(
    { ...config, indexUrls, indexUrl: () => index.line.url, timeoutMs: config.redisTimeoutMs },
    volumeId,
    onRedisError,
    connectFor(volumeId),
    redisReport,
  );
  const { connect } = redis.connections;
  const index = indexAt(indexUrls[0] as string)(volumeId, onRedisError, connect);
  const lockRecords = new LockRecords(volume);
  const leases = new Leases(
    config.redisUrls,
    volumeId,
    { ...config, commandTimeoutMs: config.redisTimeoutMs },
    {
      isNothingGranted: () => isAlone(volume, leases.incarnation),
      restore: (server) => lockRecords.restore(server, volume.kind === "local" ? CLOCK_MS : config.leaseMs),
    },
    onRedisError,
    connect,
  );
  // The connections would keep a process alive whose replica has not started.
  using onFailure = new DisposableStack();
  for (const each of [redis, index, leases]) onFailure.defer(() => each.close());
  watchLeases(() => leases.counts);
  // The ledger needs the space reserve, because an alarm must open and close on a full volume (I20).
  const reserve = await Reserve.open(volume, config);
  const notices = new Notices(new Ledger(reserve.volume, config.incidentsMax), config, (incident, error) =>
    log.warn({ incident, error: String(error) }, "an incident cannot be recorded"),
  );
  notices.volumeFailed.subscribe((err, traceId) => log.warn({ err, traceId }, "a call on the volume has failed"));
  const watched = notices.observer(isMeasured ? observer : unobserved);
  const timeNotes = new ExpendableFiles(volume, "clock");
  const built = await buildEngine(
    {
      volume,
      reserve,
      host: thisHost(volume.bootId),
      index,
      leases,
      lockRecords,
      observer: watched,
      contentRules,
      packs,
      timeNotes,
      migrate,
    },
    config,
    {
      leave: failStop,
      warn: (what, error) => {
        notices.failed(error);
        log.warn({ error: String(error) }, what);
      },
      stuck: (incarnation, error) => {
        if (error instanceof UnpublishedError) notices.unpublished(incarnation, notPublished(error));
        else notices.failed(error, "", incarnation);
        log.error({ incarnation, error: String(error) }, "the cleanup after a dead replica has to wait");
      },
      clock: clockNotices(notices.incidents),
      held: (heldMs) => noticeHeld(notices.incidents, heldMs),
      died: async (incarnation): Promise<void> => {
        notices.published(incarnation);
        await notices.incidents.died(incarnation, await parts?.monitoring.reports.nameOf(incarnation));
      },
      published: (operation) => notices.published(operation),
      rebuilt: (rebuilt) => notices.rebuilt(rebuilt),
      batonRepaired: (path) => notices.batonRepaired(path),
      barrierHeld: (error) => notices.barrierHeld(error),
      unfinished: () => {
        notices.allResolved = false;
      },
    },
  );
  const engine = { ...built, submit: measuring(built.submit) };
  notices.incidents.incarnation = engine.incarnation.id;
  notices.isDeclaredDead = async () => engine.incarnation.hasEntered && !(await engine.incarnation.beat());
  const peers = new Peers(engine.volume, engine.incarnation.id, config.heartbeatMs);
  const placement = new Placement(index.line, redis, peers, (url) =>
    log.warn({ server: redisServer(url) }, "the index has moved to this Redis server, and is rebuilt there"),
  );
  if (volumeId !== keySpace.formerId) {
    log.warn({ volumeId, formerId: keySpace.formerId }, "another copy of the volume has used its keys in Redis");
    notices.copied(keySpace);
  }
  const underWay = () => ({ streams: parts?.server.calls.streams ?? 0, restores: parts?.restores.active ?? 0 });
  const { incidents } = notices;
  const certificateFiles = () => ({
    tlsCertFile: access.tls?.value.cert,
    tlsClientCaFile: access.tls?.value.ca,
    redisCertFile: redisLogin.value.pair?.cert,
    redisCaFile: redisLogin.value.ca,
  });
  const certificates = new CertificateEnds(certificateFiles, dependencies);
  const outer = { endpoint, certificates, dependencies, checkIssuers: access.checkIssuers };
  const monitoring = new Monitoring({ engine, incidents, redis, state, underWay, ...outer }, config, log);
  // This opens incidents for the dependencies that have failed so far. It must come after `new Monitoring`, which
  // subscribes the webhook to newly opened incidents.
  failures.recordIn(incidents);
  const report = failures.reportAs("MIRROR");
  const mirror = store && buildMirror(engine, config, { store, volumeId, report, incidents, log });
  const rootLag = engine.volume.roots && new HistoryRootLag(engine, failures.reportAs("VOLUME"));
  const served = { engine, notices, monitoring, mirror, rootLag };
  const serving = serve(served, config, log, state, access);
  const ends = { disconnect: () => serving.server.disconnect(), leave: (reason: string) => state.leave(reason) };
  const guard = new StoreGuard({ ...served, ...ends }, config, log);
  const rollCall = new RollCall({
    ...{ volume: engine.volume, own: engine.incarnation.id, index, servers: redis, placement, peers },
    heartbeatMs: config.heartbeatMs,
    nameOf: async (id) => (await monitoring.reports.nameOf(id)) ?? id,
  });
  parts = {
    ...served,
    volume,
    redis,
    redisReport,
    peers,
    placement,
    rollCall,
    keySpace,
    newVolume,
    files,
    guard,
    ...serving,
  };
  onFailure.move();
  return parts;
}
