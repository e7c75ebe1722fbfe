import { ulid } from "ulid";
import { Emitter } from "../../model/async/emitter.js";
import { withoutReserve } from "../../volume/reserve/reserve-use.js";
import type { Incident, IncidentKind, Noticed } from "./incident.js";
import { type Ledger, type LedgerEntry, order } from "./ledger.js";

export interface IncidentLimits {
  /** How many incidents of one kind are recorded per minute. Further ones are only counted. */
  readonly incidentsPerMinuteMax: number;
}

const MINUTE_MS = 60_000;
/** How many incident writes may be queued while the volume is slow. Further incidents are only logged. */
const QUEUE_MAX = 64;

/** The rate-limit state for one kind of incident during one minute. */
interface Window {
  readonly startMs: number;
  /** The deduplication keys of the incidents recorded in this minute. */
  readonly seen: Set<string>;
  /** How many more incidents may be recorded in this minute. */
  left: number;
  /** How many incidents exceeded the limit, and were only counted. */
  more: number;
}

/** An incident that stays open until `Incidents.close` is called, such as an unreachable Redis server. */
interface Condition {
  readonly incident: Incident;
  recorded: boolean;
}

const outlastsReplica = ({ alarm, condition, kind }: Incident): boolean =>
  alarm !== undefined || condition !== undefined || kind === "CORRUPTION";

/**
 * Records incidents on the volume. File operations never wait for these writes, and never fail because of them. If the
 * volume is full, read-only or unresponsive, an incident is only logged.
 */
export class Incidents {
  /** The id of this run of the replica (its incarnation). Until the id is set, incidents wait in the queue. */
  private recorder = "";
  /** Callbacks that run after this replica has written an incident. They do not run for incidents of other replicas. */
  private readonly listeners = new Set<() => void>();
  private readonly windows = new Map<IncidentKind, Window>();
  private readonly conditions = new Map<string, Condition>();
  private readonly queue: (() => Promise<unknown>)[] = [];
  private working: Promise<void> | undefined;
  /** Emitted when a condition is opened or closed. */
  readonly conditionChanged = new Emitter<[incident: Incident]>();
  /** Emitted by every `close`, even if the condition was not open in this replica. */
  readonly closed = new Emitter<[key: string]>();

  constructor(
    readonly ledger: Ledger,
    private readonly limits: IncidentLimits,
    private readonly onError: (incident: string, error: unknown) => void,
  ) {}

  get incarnation(): string {
    return this.recorder;
  }

  set incarnation(incarnation: string) {
    this.recorder = incarnation;
    if (this.queue.length > 0) this.working ??= this.work();
  }

  /** Records a one-off event, subject to the rate limit. Events with the same `key` are recorded once per minute. */
  report(noticed: Noticed, key?: string): void {
    const window = this.windowOf(noticed.kind);
    if (key !== undefined && window.seen.has(key)) return;
    if (window.left === 0) {
      window.more += 1;
      return;
    }
    window.left -= 1;
    if (key !== undefined) window.seen.add(key);
    this.enqueue(this.complete({ resolveTimeMs: Date.now(), ...noticed }));
  }

  /**
   * Like `report`, but without the rate limit. Resolves once the incident is on the volume, or the failure is logged.
   */
  async record(noticed: Noticed): Promise<void> {
    const incident = this.complete({ resolveTimeMs: Date.now(), ...noticed });
    await this.attempt(incident.message, () => this.ledger.add(incident));
  }

  /**
   * Records an incident that stays open until any replica calls `end`. Returns false if the id exists. Throws if the
   * write fails.
   */
  async keep(id: string, noticed: Noticed): Promise<boolean> {
    const isNew = await this.ledger.add({ ...this.complete(noticed), id });
    if (isNew) this.notify();
    return isNew;
  }

  /** Returns false if the incident was over already. */
  async end(id: string, acceptedAtKept?: number): Promise<boolean> {
    const wasOpen = await this.ledger.resolve(id, Date.now(), acceptedAtKept);
    if (wasOpen) this.notify();
    return wasOpen;
  }

  remove(id: string): Promise<void> {
    return this.ledger.remove(id);
  }

  /** Records a condition that begins now and lasts until `close` is called with the same key. */
  open(key: string, noticed: Noticed, isRecordable = true): void {
    if (this.conditions.has(key)) return;
    const condition = { incident: this.complete({ ...noticed, condition: key }), recorded: false };
    this.conditions.set(key, condition);
    this.conditionChanged.emit(condition.incident);
    if (!isRecordable) return;
    this.enqueueWork(condition.incident.message, async () => {
      await this.add(condition.incident);
      condition.recorded = true;
    });
  }

  /** Resolves the condition that `open` has recorded under `key`. */
  close(key: string): void {
    this.closed.emit(key);
    const condition = this.conditions.get(key);
    if (!condition) return;
    this.conditions.delete(key);
    const { incident } = condition;
    const resolveTimeMs = Date.now();
    this.conditionChanged.emit({ ...incident, resolveTimeMs });
    this.enqueueWork(incident.message, () =>
      condition.recorded ? this.ledger.resolve(incident.id, resolveTimeMs) : this.add({ ...incident, resolveTimeMs }),
    );
  }

  /** All incidents, newest first, with the open conditions of this replica that the volume has not taken. */
  async all(): Promise<readonly LedgerEntry[]> {
    const unrecorded = [...this.conditions.values()].filter(({ recorded }) => !recorded);
    const stored = await this.ledger.all();
    const own = unrecorded
      .filter(({ incident }) => !stored.some((each) => each.incident.id === incident.id))
      .map(({ incident }) => ({ incident, recordedMs: incident.createTimeMs, resolvedMs: undefined }));
    return own.length === 0
      ? stored
      : [...own, ...stored].sort((left, right) => order(right).localeCompare(order(left)));
  }

  isOpen(key: string): boolean {
    return this.conditions.has(key);
  }

  /**
   * Retries writing the open conditions that are not on the volume yet. Call this at shutdown, so that another replica
   * can find and resolve them.
   */
  recordOpen(): void {
    for (const { incident, recorded } of this.conditions.values()) if (!recorded) this.enqueue(incident);
  }

  /**
   * Records that the incarnation `subject` has died, and resolves most incidents that it left open. Alarms, corruption
   * and conditions stay open, because they may outlast the replica. The call is idempotent, so another replica can
   * repeat it after a crash. Never throws.
   */
  async died(subject: string, name = subject): Promise<void> {
    const message = `Replica ${name} died. Each of its unfinished changes was stopped or completed. Look in its log for the reason.`;
    const noticed = { kind: "REPLICA_DEAD" as const, subject, message, resolveTimeMs: Date.now() };
    await this.attempt(message, async () => {
      await this.ledger.add({ ...this.complete(noticed), id: subject });
      for (const { incident } of await this.ledger.all())
        if (incident.incarnation === subject && incident.resolveTimeMs === undefined && !outlastsReplica(incident))
          await this.ledger.resolve(incident.id, Date.now());
    });
  }

  /** Waits until everything reported so far is on the volume, or logged. */
  async written(): Promise<void> {
    for (const [kind, window] of this.windows) this.endWindow(kind, window);
    await this.working;
  }

  /** Calls `listener` whenever this replica has written an incident. Returns a function that unsubscribes. */
  listen(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  private complete(noticed: Noticed): Incident {
    return {
      createTimeMs: Date.now(),
      subject: "",
      operation: "",
      path: "",
      revision: 0,
      traceId: "",
      ...noticed,
      id: ulid(),
      incarnation: this.incarnation,
    };
  }

  private windowOf(kind: IncidentKind): Window {
    const nowMs = performance.now();
    const before = this.windows.get(kind);
    if (before && nowMs - before.startMs < MINUTE_MS) return before;
    if (before) this.endWindow(kind, before);
    const window = { startMs: nowMs, seen: new Set<string>(), left: this.limits.incidentsPerMinuteMax, more: 0 };
    this.windows.set(kind, window);
    setTimeout(() => this.endWindow(kind, window), MINUTE_MS).unref();
    return window;
  }

  /** Records how many incidents of the window were only counted. */
  private endWindow(kind: IncidentKind, window: Window): void {
    if (window.more === 0) return;
    const message = `${window.more} more incidents of this kind within a minute were counted and not recorded one by one.`;
    window.more = 0;
    this.enqueue(this.complete({ kind, message, resolveTimeMs: Date.now() }));
  }

  private enqueue(incident: Incident): void {
    this.enqueueWork(incident.message, () => this.add(incident));
  }

  private add(incident: Incident): Promise<unknown> {
    return this.ledger.add({ ...incident, incarnation: this.incarnation });
  }

  private enqueueWork(what: string, work: () => Promise<unknown>): void {
    if (this.queue.length >= QUEUE_MAX) {
      this.onError(what, new Error(`${QUEUE_MAX} incidents already wait for the volume; this one is only logged`));
      return;
    }
    this.queue.push(() => this.attempt(what, work));
    if (this.incarnation !== "") this.working ??= this.work();
  }

  private async work(): Promise<void> {
    for (let next = this.queue.shift(); next; next = this.queue.shift()) await next();
    this.working = undefined;
  }

  private notify(): void {
    for (const listener of this.listeners) listener();
  }

  private async attempt(what: string, work: () => Promise<unknown>): Promise<void> {
    try {
      // Only alarms may use the space reserve. Other incidents must not inherit that right from the work that met them.
      await withoutReserve(work);
      this.notify();
    } catch (error) {
      this.onError(what, error);
    }
  }
}
