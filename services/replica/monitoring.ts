import type { Logger } from "pino";
import type { CertificateEnds } from "../access/certificate-ends.js";
import type { Config } from "../config/config.js";
import { DrainingError, redisServer } from "../errors/index.js";
import { listLeases } from "../locks/client-locks/lease-queries.js";
import { until, waitFor, within } from "../model/async/waiting.js";
import type { DependencyReport } from "../model/dependency-report.js";
import type { Incidents } from "../monitoring/incidents/incidents.js";
import { exportState } from "../monitoring/report/exported.js";
import { Probe } from "../monitoring/report/probe.js";
import { type Gauges, ReportRecorder } from "../monitoring/report/recorder.js";
import { type RedisState, type ReportSources, Reports } from "../monitoring/report/reports.js";
import { Roster } from "../monitoring/report/roster.js";
import { Windows } from "../monitoring/report/windows.js";
import { exportFailures } from "../monitoring/telemetry/export-failures.js";
import { onExport } from "../monitoring/telemetry/gauges.js";
import type { Endpoint } from "../monitoring/webhook/endpoint.js";
import { Webhook } from "../monitoring/webhook/webhook.js";
import type { Servers } from "../redis/servers.js";
import { membersOf } from "../storage/journal/members.js";
import { openFormat } from "../storage/protocol/format.js";
import { ExpendableFiles } from "../volume/expendable.js";
import { fileSystemOf } from "../volume/file-system.js";
import type { ReplicaState } from "./state.js";
import type { Engine } from "./wiring/engine.js";

/**
 * After measuring the size of the history, wait this many times as long as that took before measuring again. This
 * limits the measuring to about 1 % of the time.
 */
const COUNT_PAUSE_FACTOR = 100;
/** How long a report waits for new verdicts on Redis. Then it shows the last ones. */
const VERDICTS_MS_MAX = 2_000;
/**
 * How long a replica keeps trying to notify the webhook before it exits, if `.safefile` has been destroyed. The event
 * cannot be stored there, so no other replica could send it later.
 */
const LAST_SEND = { msMax: 10_000, pauseMs: 100 };

/** The parts of a replica that are monitored. */
export interface Monitored {
  readonly engine: Engine;
  readonly incidents: Incidents;
  readonly redis: Servers;
  readonly state: ReplicaState;
  readonly endpoint: Endpoint | undefined;
  readonly certificates: CertificateEnds;
  readonly dependencies: DependencyReport;
  checkIssuers(): Promise<void>;
  underWay(): Pick<Gauges, "streams" | "restores">;
}

/** Connects a replica to the status report, the metrics and the webhook. Their failures are only logged. */
export class Monitoring {
  readonly reports: Reports;
  private readonly recorder: ReportRecorder;
  private readonly webhook: Webhook | undefined;
  private isClosed = false;
  private address: string | undefined;

  constructor(
    private readonly parts: Monitored,
    private readonly config: Config,
    log: Logger,
  ) {
    const { engine, incidents, endpoint, state } = parts;
    const { volume, incarnation, leases } = engine;
    const pages = new ExpendableFiles(volume, "reports");
    const incarnations = (): Promise<string[]> => membersOf(volume);
    const nowMs = (): number => engine.time.nowMs;
    this.recorder = new ReportRecorder(
      pages,
      incarnation.id,
      incarnation.host.identity.host,
      () => this.gauges(),
      nowMs,
    );
    const ofHistory = <T>(count: () => Promise<T>): Probe<T> =>
      new Probe(async () => {
        if (!state.hasRecovered) throw new Error("the history is counted once the volume is recovered");
        return await count();
      }, COUNT_PAUSE_FACTOR);
    const sources: ReportSources = {
      recorder: this.recorder,
      fileSystem: new Probe(() => fileSystemOf(volume)),
      backup: ofHistory(() => engine.history.usage()),
      backupBytes: ofHistory(() => engine.history.sizes()),
      incidents: new Probe(async () => (await incidents.all()).map(({ incident }) => incident)),
      locks: new Probe(async () => {
        const rows = await listLeases(leases.quorum);
        const held = rows.filter(({ state }) => state === "holding").length;
        return { held, waiting: rows.length - held };
      }),
      redis: () => this.redis(),
      format: () => openFormat(volume),
      incarnations,
    };
    this.reports = new Reports(
      sources,
      new Windows(pages),
      new Roster(pages),
      2 * config.reportMs + config.incarnationDeadMs,
    );
    const outside = {
      ...parts.dependencies,
      incarnations,
      nowMs,
      warn: (what: string, facts: object) => log.warn(facts, what),
    };
    this.webhook =
      endpoint && new Webhook(endpoint, incidents, new ExpendableFiles(volume, "notified"), config, outside);
    exportState(sources);
    onExport((observe) => {
      observe("backlog", engine.announcer.backlog);
      observe("webhook", this.webhook?.size ?? 0);
      for (const { setting, remainingMs } of parts.certificates.all)
        observe("certificate", remainingMs / 1_000, { setting });
    });
  }

  /**
   * The periodic monitoring tasks. They start before the volume is recovered, so that the reports of other replicas can
   * show that this one is still recovering.
   */
  get periodicWork() {
    const { webhook } = this;
    return {
      "writing the figures of the report": () => this.recorder.tick(),
      "the check of certificates, issuers and exports": () => this.checkDependencies(),
      "the search for events of the webhook": webhook && (() => webhook.tick()),
    };
  }

  /** `addresses` are those at which the replica listens. */
  start(addresses: readonly string[]): void {
    const { host } = this.parts.engine.incarnation.host.identity;
    const address = addresses.find((each) => !each.startsWith("unix:")) ?? addresses[0];
    this.address = address?.replace(/^(0\.0\.0\.0|\[::\])(?=:)/, host);
    this.parts.certificates.poll();
  }

  /**
   * Writes this replica's status to the volume now, where the other replicas read it. A failure is ignored, because the
   * status is also written periodically.
   */
  announce(): void {
    this.recorder.publish().catch(() => undefined);
  }

  /** Writes the last figures and sends the last events, within a bounded time. */
  async close(): Promise<void> {
    this.isClosed = true;
    const { hasRecovered, volumeAnswers } = this.parts.state;
    if (!hasRecovered || !volumeAnswers) return;
    const last = Promise.allSettled([this.recorder.publish(), this.webhook?.close()]);
    await within(this.config.drainGraceMs / 2, last).catch(() => undefined);
  }

  /** Sends the events that wait in memory, within a bounded time. */
  async sendPending(): Promise<void> {
    const sent = until(LAST_SEND, async () => (await this.webhook?.sendPending()) ?? true);
    await within(LAST_SEND.msMax, sent).catch(() => undefined);
  }

  private async checkDependencies(): Promise<void> {
    this.parts.certificates.poll();
    exportFailures.reportTo(this.parts.dependencies);
    await this.parts.checkIssuers();
  }

  private get state(): Gauges["state"] {
    const { state } = this.parts;
    if (this.isClosed) return "STOPPED";
    if (!state.hasRecovered) return "RECOVERING";
    return state.refusal() instanceof DrainingError ? "DRAINING" : "SERVING";
  }

  private gauges(): Gauges {
    const { writer, checkpointer, pipeline, leases, scheduler } = this.parts.engine;
    const { verdicts } = this.parts.redis;
    // Report no failure during the start, when the replica may simply not have connected yet.
    const failures = this.parts.state.hasRecovered
      ? verdicts.urls.flatMap((url) => verdicts.of(url)?.failure ?? [])
      : [];
    const refusals = failures.filter(({ isReply }) => isReply).map(({ server, message }) => [server, `${message}.`]);
    return {
      state: this.state,
      address: this.address,
      redisUnreachable: failures.map(({ server }) => server),
      redisRefusals: Object.fromEntries(refusals),
      journalBytes: writer.end.bytes,
      replayBytes: checkpointer.replayBytes,
      operations: pipeline.size,
      waiting: leases.counts.waiting,
      tasks: scheduler.list(),
      ...this.parts.underWay(),
    };
  }

  /** The server that holds the index now. */
  private get indexUrl(): string {
    return this.parts.engine.index.line.url;
  }

  private async redis(): Promise<RedisState[]> {
    const { indexUrl } = this;
    const { redisUrls } = this.config;
    const { redis, engine } = this.parts;
    await waitFor(redis.verdicts.renew(), VERDICTS_MS_MAX);
    return [...new Set([...redisUrls, indexUrl])].map((url) => {
      const latencyMs = redis.verdicts.of(url)?.latencyMs;
      const voter = engine.leases.quorum.servers[redisUrls.indexOf(url)];
      const role = [voter && "lock", url === indexUrl && "index"].filter(Boolean).join(",");
      return { address: redisServer(url), role, isVoting: latencyMs !== undefined && !!voter?.isVoting, latencyMs };
    });
  }
}
