import { decodeTime } from "ulid";
import { SingleFlight } from "../../model/async/serial.js";
import type { DependencyReport } from "../../model/dependency-report.js";
import type { ExpendableFiles } from "../../volume/expendable.js";
import type { Incidents } from "../incidents/incidents.js";
import type { DeliveryFailure, Endpoint } from "./endpoint.js";
import { bodyOf, eventOf, type WebhookEvent } from "./event.js";

/** Undelivered events are dropped at this age. */
const AGE_MS_MAX = 24 * 3_600_000;
const PAUSE_MS_MAX = 300_000;
/** How many events are queued in memory. Further ones are read from the volume once the queue has space. */
const PENDING_MAX = 1_000;
/**
 * The prefix of the marker file `since.<time>`, which records when a webhook was first configured. Earlier events are
 * not sent, so that a new receiver is not flooded with old incidents.
 */
const SINCE = "since.";
/**
 * The start of the message of the incident that reports failed deliveries. That incident is never sent to the webhook,
 * because a failure to deliver it could cause yet another incident.
 */
const OWN_INCIDENT = "The receiver of the webhook";

export interface WebhookDependencies extends DependencyReport {
  /** The ids of the incarnations (runs of replicas) that have neither stopped nor been declared dead. */
  incarnations(): Promise<readonly string[]>;
  /** The clock for the expiry of events. */
  nowMs(): number;
  warn(what: string, facts: object): void;
}

/**
 * Delivers each incident at least once. An event passes through these states:
 *
 * - recorded: on the volume. `poll` finds the events of this replica, and those that ended replicas left behind.
 * - pending: queued in memory. Ongoing conditions start here, since a full or hung volume cannot record them.
 * - taken: the receiver has answered with 2xx.
 * - noted: `poll` has written a marker file in `.safefile/notified/`, so that no replica sends the event again.
 */
export class Webhook {
  private readonly pending = new Map<string, { readonly event: WebhookEvent; failures: number; dueMs: number }>();
  private readonly taken = new Set<string>();
  private readonly startMs = Math.floor(Date.now() - performance.now());
  private pausedUntilMs = 0;
  private readonly sending = new SingleFlight();
  private readonly polling = new SingleFlight();

  constructor(
    private readonly endpoint: Endpoint,
    private readonly incidents: Incidents,
    private readonly notes: ExpendableFiles,
    private readonly settings: { readonly volumeName: string; readonly webhookRetryMs: number },
    private readonly dependencies: WebhookDependencies,
  ) {
    incidents.conditionChanged.subscribe((incident) => this.add(eventOf(incident, true)));
  }

  get size(): number {
    return this.pending.size;
  }

  /**
   * Sends the due events, and polls the volume for new ones. The two run independently, so that a hung volume does not
   * block deliveries, and a hung receiver does not block the poll.
   */
  async tick(): Promise<void> {
    void this.sending.run(() => this.send());
    if (!this.polling.underWay) await this.polling.run(() => this.poll());
  }

  /**
   * At shutdown, sends the due events once more and writes their markers. Another replica sends the remaining events.
   */
  async close(): Promise<void> {
    await Promise.allSettled([this.sending.underWay, this.polling.underWay]);
    await this.poll();
    await this.send();
    await this.note();
  }

  /** Sends the due events in the queue, without accessing the volume. Returns whether the queue is now empty. */
  async sendPending(): Promise<boolean> {
    await this.sending.run(() => this.send());
    return this.pending.size === 0;
  }

  private add(event: WebhookEvent): void {
    if (event.incident.message.startsWith(OWN_INCIDENT)) return;
    if (this.pending.has(event.id) || this.taken.has(event.id) || this.pending.size >= PENDING_MAX) return;
    this.pending.set(event.id, { event, failures: 0, dueMs: 0 });
  }

  private async send(): Promise<void> {
    const { volumeName, webhookRetryMs } = this.settings;
    /**
     * The incidents with an undelivered event. Their later events are held back, so "resolved" never precedes "opened".
     */
    const waiting = new Set<string>();
    for (const [id, each] of this.pending) {
      const { event } = each;
      if (this.dependencies.nowMs() - event.timeMs > AGE_MS_MAX) {
        this.pending.delete(id);
        this.dependencies.warn("the webhook has not taken an event for a day; it is given up", { event: id });
      } else if (Math.max(each.dueMs, this.pausedUntilMs) <= performance.now() && !waiting.has(event.incident.id)) {
        const refusal = await this.endpoint.send(id, bodyOf(event, volumeName));
        if (refusal === undefined) {
          this.pending.delete(id);
          if (this.taken.size < PENDING_MAX) this.taken.add(id);
        } else {
          each.dueMs = performance.now() + Math.min(PAUSE_MS_MAX, webhookRetryMs * 2 ** each.failures++);
          this.refused(id, refusal);
        }
      }
      if (this.pending.has(id)) waiting.add(event.incident.id);
    }
    const isFailing =
      this.pausedUntilMs > performance.now() || [...this.pending.values()].some(({ failures }) => failures > 0);
    if (!isFailing) this.dependencies.works("webhook");
  }

  private refused(event: string, { error, pauseMs = 0 }: DeliveryFailure): void {
    this.pausedUntilMs = performance.now() + pauseMs;
    const next = Number.isFinite(pauseMs) ? "it is sent again" : "nothing more is sent until the replica starts again";
    this.dependencies.warn(`the webhook has not taken an event; ${next}`, { event, error });
    this.dependencies.failed("webhook", `${OWN_INCIDENT} has not taken an event (${error}); ${next}.`);
  }

  private async note(): Promise<void> {
    for (const id of this.taken) {
      await this.notes.write(id, "");
      this.taken.delete(id);
    }
  }

  private async poll(): Promise<void> {
    await this.note();
    const { incarnation, ledger } = this.incidents;
    const open = await this.dependencies.incarnations();
    const noted = new Set(await this.notes.list());
    const entries = await ledger.all();
    const starts = [...noted].filter((name) => name.startsWith(SINCE)).map((name) => Number(name.slice(SINCE.length)));
    if (starts.length === 0) await this.notes.write(`${SINCE}${this.startMs}`, "");
    const sinceMs = Math.max(this.dependencies.nowMs() - AGE_MS_MAX, Math.min(this.startMs, ...starts));
    // Only one replica sends the events that ended replicas left behind: the newest, which has the highest incarnation
    // id. During a rolling update, that replica is the most likely to have the current webhook settings.
    const isSuccessor = open.every((other) => other <= incarnation);
    for (const { incident, resolvedMs } of entries.toReversed()) {
      if (incident.incarnation !== incarnation && (!isSuccessor || open.includes(incident.incarnation))) continue;
      const events = [eventOf(incident, resolvedMs !== undefined)];
      if (resolvedMs !== undefined) events.unshift(eventOf({ ...incident, resolveTimeMs: undefined }, true));
      for (const event of events) if (event.timeMs >= sinceMs && !noted.has(event.id)) this.add(event);
    }
    const kept = new Set(entries.map(({ incident }) => incident.id));
    for (const name of noted) {
      this.pending.delete(name);
      const id = /^([0-7][0-9A-HJKMNP-TV-Z]{25})_/.exec(name)?.[1];
      // Remove the marker of an incident that has been pruned from the volume. A recent incident may be missing only
      // because it is not written yet. Keep its marker, or the event would be sent again once it is written.
      if (id && !kept.has(id) && this.dependencies.nowMs() - decodeTime(id) > AGE_MS_MAX) await this.notes.remove(name);
    }
  }
}
