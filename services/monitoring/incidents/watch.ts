import { abandoning, waitFor } from "../../model/async/waiting.js";
import type { Incident } from "./incident.js";
import type { Incidents } from "./incidents.js";
import { KEPT_PART, type LedgerEntry, lastWrittenFirst, writtenMsOf } from "./ledger.js";

/** One event of a watch. A later watch resumes after it with `position`. */
export interface WatchedEvent {
  readonly position: string;
  readonly event: { readonly incident: Incident } | "gap" | "heartbeat";
}

export interface IncidentWatchLimits {
  /** How often the volume is read for incidents that other replicas recorded. */
  readonly watchPollMs: number;
  readonly watchHeartbeatMs: number;
}

/** The beginning or the end of an incident. */
interface Happened {
  /**
   * A short id for the event: the last characters of the incident's id, then `i` for its beginning or `e` for its end.
   */
  readonly name: string;
  readonly atMs: number;
  readonly incident: Incident;
}

/**
 * How late an incident's file may become visible, measured from its timestamp. A network file system caches directory
 * listings, so a file that another replica wrote does not appear at once.
 */
const LATE_MS = 10_000;
/**
 * The most event names in a `Position`. If more events than that occur within LATE_MS, a resumed watch may send some of
 * them again.
 */
const NAMES_MAX = 64;
const NAME_LETTERS = 10;
const POSITION = /^v1 \d{1,15}( [0-9A-Z]{9}[ie])*$/;

/**
 * The token with which a watch resumes. It has the file timestamp of the newest event sent, and the names of the events
 * sent within LATE_MS before that. A timestamp alone would not do, because an older event may become visible later and
 * must still be sent.
 */
class Position {
  constructor(
    readonly atMs: number,
    private readonly seen: readonly string[],
  ) {}

  static parse(text: string): Position | undefined {
    if (!POSITION.test(text)) return undefined;
    const [, atMs, ...seen] = text.split(" ");
    return new Position(Number(atMs), seen);
  }

  has({ atMs, name }: Happened): boolean {
    return atMs < this.atMs - LATE_MS || this.seen.includes(name);
  }

  after(all: readonly Happened[]): Position {
    const atMs = Math.max(this.atMs, ...all.map((each) => each.atMs));
    const recent = all.filter((each) => each.atMs >= atMs - LATE_MS).map(({ name }) => name);
    return new Position(atMs, [...new Set([...this.seen, ...recent])].slice(-NAMES_MAX));
  }

  toString(): string {
    return ["v1", this.atMs, ...this.seen].join(" ");
  }
}

export const isPosition = (text: string): boolean => Position.parse(text) !== undefined;

/**
 * Yields the beginnings and ends of incidents, starting after the position `from`, or else from now. Events are read
 * from the volume on demand, so a slow caller needs no buffer (I14). The caller gets a "gap" event if incidents were
 * pruned before it saw them.
 */
export async function* watchIncidents(
  incidents: Incidents,
  from: string,
  limits: IncidentWatchLimits,
  signal: AbortSignal,
  isWanted: (incident: Incident) => boolean = () => true,
): AsyncGenerator<WatchedEvent> {
  const { ledger } = incidents;
  const first = happened(await abandoning(ledger.all(), signal));
  const resumed = Position.parse(from);
  let position = resumed ?? new Position(0, []).after(first);
  /** The names of the events already handled. Each poll rebuilds the set from the ledger, which bounds its size. */
  let seen = new Set(first.filter((each) => !resumed || resumed.has(each)).map(({ name }) => name));
  if (!resumed) yield { position: position.toString(), event: "heartbeat" };
  let quietSinceMs = performance.now();
  for (;;) {
    // Subscribe before reading the volume, so that an incident recorded between the read and the wait is not missed.
    const woken = Promise.withResolvers<void>();
    using _listening = { [Symbol.dispose]: incidents.listen(() => woken.resolve()) };
    const dueMs = performance.now() + limits.watchPollMs;
    const entries = await abandoning(ledger.all(), signal);
    const keptCount = Math.floor(ledger.incidentsMax * KEPT_PART);
    // An alarm outlasts pruning while it is open, so an old one does not prove that all later incidents are there.
    const contiguous = lastWrittenFirst(entries).filter(({ incident }, at) => at < keptCount || !incident.alarm);
    const oldestMs = Math.min(...contiguous.map(writtenMsOf));
    // Report a gap if pruning may have deleted incidents after the watch's position. Pruning leaves `keptCount`
    // incidents, so it cannot have run if there are fewer.
    const wasPruned = entries.length >= keptCount;
    if (wasPruned && position.atMs > 0 && position.atMs < oldestMs) {
      position = new Position(oldestMs, []);
      yield { position: position.toString(), event: "gap" };
    }
    const all = happened(entries);
    const before = seen;
    seen = new Set(all.map(({ name }) => name));
    for (const each of all) {
      if (before.has(each.name)) continue;
      position = position.after([each]);
      if (!isWanted(each.incident)) continue;
      yield { position: position.toString(), event: { incident: each.incident } };
      quietSinceMs = performance.now();
    }
    if (performance.now() - quietSinceMs >= limits.watchHeartbeatMs) {
      yield { position: position.toString(), event: "heartbeat" };
      quietSinceMs = performance.now();
    }
    await waitFor(woken.promise, Math.max(0, dueMs - performance.now()), signal);
    signal.throwIfAborted();
  }
}

/** The beginnings and ends of all incidents, oldest first. One that was over when recorded has no separate end. */
function happened(entries: readonly LedgerEntry[]): readonly Happened[] {
  const all = entries.flatMap(({ incident, recordedMs, resolvedMs }): Happened[] => {
    const short = incident.id.slice(1 - NAME_LETTERS);
    const { resolveTimeMs: _later, ...open } = incident;
    const begun = { name: `${short}i`, atMs: recordedMs, incident: resolvedMs === undefined ? incident : open };
    return resolvedMs === undefined ? [begun] : [begun, { name: `${short}e`, atMs: resolvedMs, incident }];
  });
  return all.sort((left, right) => left.atMs - right.atMs);
}
