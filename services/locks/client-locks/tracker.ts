import type { LeaseId } from "../../model/operation.js";
import type { Quorum } from "../leases/quorum.js";
import { type EventListener, type LockRow, type LockServer, parseRow } from "../leases/server.js";
import type { LockEvent } from "./event.js";
import { listLeases } from "./lease-queries.js";
import type { LockRecords } from "./records.js";

/**
 * A request holds its lease once a majority of the lock servers has granted it. Only grants within this time of each
 * other are counted together. An older grant belongs to an earlier attempt, which missed the majority and was undone.
 */
const VOTE_MS = 2_000;

interface Known {
  line: LockRow;
  state: "holding" | "waiting" | undefined;
  /** When each server granted the request, by the monotonic clock. */
  readonly grantedMs: Map<LockServer, number>;
  readonly waitsAt: Set<LockServer>;
  /** How many polls in a row showed another state than `state`. */
  missing: number;
}

/**
 * Merges the events of all lock servers into one stream, in which each grant, wait and release appears only once. It
 * also polls the servers' lock tables, because an expiry causes no event, and events are lost while a server is
 * unreachable.
 */
export class Tracker implements EventListener {
  private readonly known = new Map<LeaseId, Known>();
  /**
   * The ids of the entries that ended in the previous polling interval, and in the current one. A slow server or a poll
   * in progress may still report such an entry, and that report is ignored. Ids are never reused, so this hides no new
   * entry.
   */
  private over: [Set<LeaseId>, Set<LeaseId>] = [new Set(), new Set()];
  private readonly away = new Set<LockServer>();
  private readonly ending: (() => Promise<void>)[] = [];
  private users = 0;
  private beginning: Promise<void> | undefined;
  private ended: Promise<void> = Promise.resolve();
  private timer: NodeJS.Timeout | undefined;
  private isBehind = false;

  constructor(
    private readonly quorum: Quorum,
    private readonly records: LockRecords,
    private readonly pollMs: number,
    private readonly notify: (event: LockEvent) => void,
  ) {}

  *held(): Generator<LockRow> {
    for (const { line, state } of this.known.values()) if (state === "holding") yield line;
  }

  /** Resolves once all holders are known. Throws LOCK_UNAVAILABLE when no majority of the servers answers. */
  async begin(): Promise<void> {
    this.users += 1;
    this.beginning ??= this.listen();
    await this.beginning;
  }

  private async listen(): Promise<void> {
    await this.ended;
    for (const server of this.quorum.servers) this.ending.push(await server.listen(this));
    try {
      this.takeAll(await listLeases(this.quorum));
    } catch (error) {
      this.beginning = undefined;
      throw error;
    }
    this.poll();
  }

  end(): Promise<void> {
    this.users = 0;
    this.beginning = undefined;
    clearTimeout(this.timer);
    this.known.clear();
    this.away.clear();
    this.ended = Promise.all(this.ending.splice(0).map((end) => end())).then(() => undefined);
    return this.ended;
  }

  private poll(): void {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      this.reconcile()
        .catch(() => {
          this.isBehind = true;
        })
        .finally(() => {
          if (this.users > 0) this.poll();
        });
    }, this.pollMs).unref();
  }

  missed(server: LockServer): void {
    if (!this.away.has(server)) this.isBehind = true;
    this.away.add(server);
  }

  event(server: LockServer, text: string): void {
    this.away.delete(server);
    const [what = "", id = ""] = text.split(" ", 2);
    const line = parseRow(id, `h${text.slice(what.length + id.length + 2)}`, 0);
    if (!line || !this.beginning || this.isOver(line)) return;
    if (what === "holds") this.holds(server, line);
    else if (what === "waits") this.waits(server, line);
    else this.ends(server, id as LeaseId, what);
  }

  private isOver({ entry }: LockRow): boolean {
    return this.over.some((ids) => ids.has(entry.id));
  }

  private knownOf(line: LockRow): Known {
    const { id } = line.entry;
    const known = this.known.get(id) ?? {
      line,
      state: undefined,
      grantedMs: new Map<LockServer, number>(),
      waitsAt: new Set<LockServer>(),
      missing: 0,
    };
    this.known.set(id, known);
    return known;
  }

  private holds(server: LockServer, line: LockRow): void {
    const known = this.knownOf(line);
    const nowMs = performance.now();
    known.grantedMs.set(server, nowMs);
    known.waitsAt.delete(server);
    const votes = [...known.grantedMs.values()].filter((grantedMs) => nowMs - grantedMs < VOTE_MS).length;
    if (known.state === "holding" || votes < this.quorum.majority) return;
    known.state = "holding";
    this.notify({ kind: "ACQUIRED", line: known.line });
  }

  private waits(server: LockServer, line: LockRow): void {
    const known = this.knownOf(line);
    known.waitsAt.add(server);
    if (known.state !== undefined) return;
    known.state = "waiting";
    this.notify({ kind: "WAIT_STARTED", line: known.line });
  }

  private ends(server: LockServer, id: LeaseId, what: string): void {
    const known = this.known.get(id);
    if (!known) return;
    known.grantedMs.delete(server);
    known.waitsAt.delete(server);
    const [why, more = ""] = what.split(".", 2);
    const reason = Buffer.from(more, "base64url").toString();
    const { state, line } = known;
    // If the entry has ended for good, add it to `over`, so that late events for it are ignored. A waiter has ended for
    // good if it gave up ("leaves") or was a deadlock victim ("circles"). A holder has, unless the reason is "ends".
    // That reason is also sent when a grant by a minority of servers is undone, and the request may then try again.
    //
    // A released entry that is not yet known as held is not added, because slower servers may still report its grant.
    if (state === "holding" ? why !== "ends" : why === "circles" || why === "leaves") this.over[1].add(id);
    if (state === "holding") {
      this.known.delete(id);
      if (why === "breaks") this.notify({ kind: "BROKEN", line, reason });
      else this.notify({ kind: why === "ends" ? "EXPIRED" : "RELEASED", line });
    } else if (why === "circles") {
      this.known.delete(id);
      this.notify({ kind: "DEADLOCK", line, parties: partiesOf(reason) });
    } else if (why === "leaves" || known.grantedMs.size + known.waitsAt.size === 0) {
      this.known.delete(id);
      if (state === "waiting") this.notify({ kind: "WAIT_ENDED", line });
    }
  }

  /**
   * Polls the lock tables. If an entry differs from the tracked state in two polls in a row, its event was missed, and
   * is emitted now.
   */
  private async reconcile(): Promise<void> {
    const before = new Set(this.known.values());
    this.over = [this.over[1], new Set()];
    const listed = (await listLeases(this.quorum)).filter((line) => !this.isOver(line));
    const lines = new Map(listed.map((line) => [line.entry.id, line]));
    for (const server of this.quorum.servers) if (server.isConnected) this.away.delete(server);
    if (this.isBehind) return this.beginAnew([...lines.values()]);
    for (const known of before) {
      const { id } = known.line.entry;
      const found = lines.get(id);
      if (this.known.get(id) !== known) continue;
      known.missing = found && found.state === known.state ? 0 : known.missing + 1;
      if (known.missing < 2) continue;
      if (found) this.correct(known, found);
      else if (known.state === "holding" && (await this.mayLast(id))) return this.beginAnew([...lines.values()]);
      else {
        this.known.delete(id);
        if (known.state) this.notify({ kind: known.state === "holding" ? "EXPIRED" : "WAIT_ENDED", line: known.line });
      }
    }
    // Start tracking entries that this poll saw for the first time. If no event arrives for them, later polls report
    // them.
    for (const line of lines.values()) this.knownOf(line);
  }

  /** Reports the state that two polls in a row have shown. */
  private correct(known: Known, line: LockRow): void {
    const before = known.state;
    known.state = line.state;
    known.missing = 0;
    if (line.state === "holding") this.notify({ kind: "ACQUIRED", line });
    else if (before === undefined) this.notify({ kind: "WAIT_STARTED", line });
  }

  /**
   * Whether the file of a client's lock shows that the lock has time left. If so, its absence from the servers means
   * that they have lost data, and not that it has expired.
   */
  private async mayLast(id: LeaseId): Promise<boolean> {
    const kept = await this.records.kept(id);
    return kept !== undefined && kept.touchedMs + kept.ttlMs > Date.now();
  }

  private beginAnew(lines: readonly LockRow[]): void {
    this.isBehind = false;
    this.takeAll(lines);
    this.notify({ kind: "GAP" });
  }

  private takeAll(lines: readonly LockRow[]): void {
    this.known.clear();
    for (const line of lines) this.knownOf(line).state = line.state;
  }
}

/**
 * Parses the list of parties in a deadlock event. The text comes from Redis and is not trusted, so malformed input
 * gives an empty list.
 */
function partiesOf(text: string): string[] {
  try {
    const parties: unknown = JSON.parse(text);
    return Array.isArray(parties) ? parties.filter((party) => typeof party === "string") : [];
  } catch {
    return [];
  }
}
