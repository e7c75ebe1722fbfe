import { randomBytes } from "node:crypto";
import { until, waitFor } from "../../model/async/waiting.js";
import type { Leases } from "../leases/leases.js";
import type { LockRow } from "../leases/server.js";
import type { LockEvent } from "./event.js";
import type { LockRecord } from "./record.js";
import type { LockRecords } from "./records.js";
import { Tracker } from "./tracker.js";

export interface LockFeedLimits {
  readonly lockEventsMax: number;
  readonly watchPollMs: number;
  readonly watchHeartbeatMs: number;
}

export interface FeedEvent extends LockEvent {
  readonly token: string;
  /** The details of a client's lock, from its file on the volume. Undefined if the event is not about such a lock. */
  readonly record: LockRecord | undefined;
}

const TOKEN = /^v1\.[A-Za-z0-9_-]{12}\.[0-9]{1,15}$/;
export const isLockToken = (text: string): boolean => TOKEN.test(text);

/**
 * The interval and the number of polls for a new lock's file. The file is written shortly after the grant, so the
 * ACQUIRED event has to wait for it.
 */
const RECORD_STEP_MS = 10;
const RECORD_STEPS_MAX = 50;

/** Reports changes of locks and leases to any number of watchers, each with a bounded queue. */
export class LockFeed {
  private readonly watchers = new Set<Queue>();
  private readonly tracker: Tracker;

  constructor(
    leases: Leases,
    private readonly records: LockRecords,
    private readonly limits: LockFeedLimits,
  ) {
    const notify = (event: LockEvent): void => {
      for (const watcher of this.watchers) watcher.push(event);
    };
    this.tracker = new Tracker(leases.quorum, records, limits.watchPollMs, notify);
  }

  /**
   * Yields a HELD event for each current lock or lease, and then each change, until `signal` is aborted. Events are not
   * buffered for a disconnected watcher. So a resumed watch starts with a GAP event, which means that events were
   * missed.
   */
  async *watch(
    isResumed: boolean,
    signal: AbortSignal,
    isWanted: (line: LockRow) => boolean,
  ): AsyncGenerator<FeedEvent> {
    const { lockEventsMax, watchHeartbeatMs } = this.limits;
    const nonce = randomBytes(9).toString("base64url");
    const queue = new Queue(lockEventsMax, () => this.tracker.held(), isWanted);
    this.watchers.add(queue);
    try {
      await this.tracker.begin();
      queue.start(isResumed);
      // Number the events per watch, not globally. Gaps in a global numbering would reveal events that this caller may
      // not see.
      for (let reported = 1; ; reported++) {
        const event = await queue.next(watchHeartbeatMs, signal);
        if (event === undefined) return;
        yield { ...event, record: await this.recordOf(event), token: `v1.${nonce}.${reported}` };
      }
    } finally {
      this.watchers.delete(queue);
      if (this.watchers.size === 0) await this.tracker.end();
    }
  }

  private async recordOf({ line, kind }: LockEvent): Promise<LockRecord | undefined> {
    if (!line?.entry.owner.isClientLock) return undefined;
    const attemptsMax = kind === "ACQUIRED" ? 1 + RECORD_STEPS_MAX : 1;
    return await until({ attemptsMax, pauseMs: RECORD_STEP_MS }, () => this.records.recordOf(line.entry.id));
  }
}

/**
 * The events that one watcher has not read yet. Filtered events neither delay heartbeats nor take space in the queue.
 */
class Queue {
  private events: LockEvent[] = [];
  private wake: (() => void) | undefined;
  private isStarted = false;

  constructor(
    private readonly sizeMax: number,
    private readonly held: () => Iterable<LockRow>,
    private readonly isWanted: (line: LockRow) => boolean,
  ) {}

  start(isResumed: boolean): void {
    this.isStarted = true;
    this.events = [...(isResumed ? [{ kind: "GAP" as const }] : []), ...this.snapshot()];
  }

  private snapshot(): LockEvent[] {
    return [...this.held()].filter(this.isWanted).map((line) => ({ kind: "HELD", line }));
  }

  push(event: LockEvent): void {
    if (!this.isStarted || (event.line && !this.isWanted(event.line))) return;
    this.events.push(event);
    if (event.kind === "GAP") this.events.push(...this.snapshot());
    // If the watcher is too far behind, replace its backlog by a GAP event and one HELD event per current lock. The
    // limit includes room for those HELD events, or they could overflow the queue again at once.
    else if (this.events.length > this.sizeMax + [...this.held()].length)
      this.events = [{ kind: "GAP" }, ...this.snapshot()];
    this.wake?.();
  }

  /** The next event, or a heartbeat after `quietMs`; undefined once `signal` is aborted. */
  async next(quietMs: number, signal: AbortSignal): Promise<LockEvent | undefined> {
    if (this.events.length === 0) await waitFor(new Promise<void>((resolve) => (this.wake = resolve)), quietMs, signal);
    return signal.aborted ? undefined : (this.events.shift() ?? { kind: "HEARTBEAT" });
  }
}
