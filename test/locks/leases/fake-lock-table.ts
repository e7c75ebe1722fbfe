import type { LockEntry } from "../../../services/locks/leases/entry.js";
import { parseRow, type Reply } from "../../../services/locks/leases/server.js";
import { conflict, overlap, type Target } from "../../../services/locks/leases/target.js";
import type { LeaseId } from "../../../services/model/operation.js";
import { LockTable } from "./table.js";

/**
 * The lock table of one server for simulations. It has the verbs of services/locks/leases/script.ts, and keeps its
 * entries in memory.
 */
export class FakeLockTable {
  private readonly table = new LockTable();
  /** The text and the expiry of each entry. */
  private readonly lines = new Map<LeaseId, { text: string; untilMs: number }>();
  private readonly abandonedUntilMs = new Map<string, number>();
  private ready: string | undefined;
  private since: string | undefined;

  constructor(
    private readonly nowMs: () => number,
    private readonly publish: (message: string) => void,
  ) {}

  /** Forgets everything, as a server that restarts empty. */
  flush(): void {
    for (const id of this.lines.keys()) this.table.remove(id);
    this.lines.clear();
    this.abandonedUntilMs.clear();
    this.ready = this.since = undefined;
  }

  /** Ends all leases before their time. Returns how many there were. */
  lose(): number {
    const { size } = this.lines;
    for (const id of [...this.lines.keys()]) this.forget(id);
    return size;
  }

  run(verb: string, args: readonly string[]): Reply {
    for (const [id, { untilMs }] of [...this.lines]) if (untilMs <= this.nowMs()) this.forget(id);
    const nowUs = Math.round(this.nowMs() * 1000);
    const [first = "", second = "", third = "", fourth = "", fifth = ""] = args;
    switch (verb) {
      case "acquire":
        return this.acquire(nowUs, first, second as LeaseId, third, Number(fourth), Number(fifth));
      case "renew":
        if ((this.abandonedUntilMs.get(third) ?? Number.NEGATIVE_INFINITY) > this.nowMs()) return [0, nowUs];
        return this.renew(nowUs, first as LeaseId, Number(second));
      case "abandon":
        this.abandonedUntilMs.set(first, this.nowMs() + Number(second));
        return [1, nowUs];
      case "replicate":
        return this.replicate(nowUs, first, second as LeaseId, third, Number(fourth));
      case "yield":
        return this.yield(nowUs, first as LeaseId, Number(second));
      case "release":
        return this.release(nowUs, args);
      case "install":
        return this.install(nowUs, first as LeaseId, second, Number(third));
      case "look": {
        const line = this.lines.get(first as LeaseId);
        return [line ? 1 : 0, nowUs, line?.text ?? "", line ? this.left(first as LeaseId) : -2];
      }
      case "list":
        return this.list(nowUs, first, Number(second));
      case "bless":
        return this.bless(nowUs, first, second);
      default:
        throw new Error(`the fake lock table does not know ${verb}`);
    }
  }

  private left(id: LeaseId): number {
    return (this.lines.get(id)?.untilMs ?? 0) - this.nowMs();
  }

  private forget(id: LeaseId): void {
    this.lines.delete(id);
    this.table.remove(id);
  }

  private put(id: LeaseId, text: string, ms: number): void {
    const line = parseRow(id, text, 0);
    if (!line) throw new Error(`no entry: ${text}`);
    this.table.put(line.entry, line.state);
    this.lines.set(id, { text, untilMs: this.nowMs() + ms });
  }

  private get parties(): number {
    return [...this.table.list()].filter(({ entry }) => entry.owner.party !== "").length;
  }

  private acquire(nowUs: number, run: string, id: LeaseId, text: string, termMs: number, waitMs: number): Reply {
    if (this.ready !== run) return [-1, nowUs];
    const entry = parseRow(id, `w${text}`, 0)?.entry as LockEntry;
    const remainingMs = this.termOf(entry.under);
    if (remainingMs === undefined) return [-2, nowUs];
    const [blocker] = this.table.blockers(entry);
    if (!blocker) {
      this.put(id, `h${text}`, termMs);
      if (entry.owner.atLocks !== "pass") return [1, nowUs, remainingMs, this.wanted(entry)];
      const passed = this.table.clientLocksAt(entry).map(({ entry: { id } }) => [id, this.lines.get(id)?.text]);
      return [1, nowUs, remainingMs, this.wanted(entry), passed];
    }
    if (waitMs > 0) {
      this.put(id, `w${text}`, waitMs);
      this.tellHolders(entry);
    }
    return [0, nowUs, blocker.entry.id, this.lines.get(blocker.entry.id)?.text, this.parties];
  }

  /** How long the lock under which a request acts is still held. Undefined when it has ended. */
  private termOf(under: LeaseId | ""): number | undefined {
    if (under === "") return 0;
    return this.table.get(under)?.state === "holding" ? this.left(under) : undefined;
  }

  /**
   * The lowest rank among the requests that wait for these paths, for a subtree above them, or for a path below one of
   * them.
   */
  private wanted({ id, targets }: LockEntry): string {
    const ranks = [...this.table.list()]
      .filter(({ state, entry }) => state === "waiting" && entry.id !== id)
      .filter(({ entry }) => entry.targets.some((theirs) => targets.some((own) => isAtOrOver(theirs, own))))
      .map(({ entry }) => entry.rank);
    return ranks.length > 0 ? Math.min(...ranks).toFixed(0) : "";
  }

  /**
   * Notifies holders that are in the way of `entry`: of a single path or of a tree, which they may give back
   * early.
   */
  private tellHolders(entry: LockEntry): void {
    for (const { state, entry: theirs } of this.table.list()) {
      if (!/\.[pv]/.test(theirs.id)) continue;
      const isInTheWay = theirs.targets.some(
        (target) => target.mode === "exclusive" && entry.targets.some((own) => conflict(own, target)),
      );
      if (state === "holding" && isInTheWay && theirs.id !== entry.id && theirs.id !== entry.under)
        this.publish(`want ${theirs.id} ${entry.rank.toFixed(0)}`);
    }
  }

  private renew(nowUs: number, id: LeaseId, termMs: number): Reply {
    const line = this.table.get(id);
    const text = this.lines.get(id)?.text;
    if (line?.state !== "holding" || !text) return [0, nowUs];
    const remainingMs = this.termOf(line.entry.under);
    if (remainingMs === undefined) return [-2, nowUs];
    this.lines.set(id, { text, untilMs: this.nowMs() + termMs });
    return [1, nowUs, remainingMs, this.wanted(line.entry)];
  }

  private replicate(nowUs: number, run: string, id: LeaseId, text: string, termMs: number): Reply {
    return this.ready === run ? this.install(nowUs, id, text, termMs) : [-1, nowUs];
  }

  private install(nowUs: number, id: LeaseId, text: string, termMs: number): Reply {
    const entry = parseRow(id, `h${text}`, 0)?.entry as LockEntry;
    if ([...this.table.blockers(entry)].some(({ state }) => state === "holding")) return [0, nowUs];
    this.put(id, `h${text}`, termMs);
    return [1, nowUs];
  }

  private yield(nowUs: number, id: LeaseId, waitMs: number): Reply {
    const text = this.lines.get(id)?.text;
    const line = this.table.get(id);
    if (!line || line.state === "waiting" || !text) return [line ? 1 : 0, nowUs];
    this.put(id, `w${text.slice(1)}`, waitMs);
    this.wake(line.entry.targets);
    return [1, nowUs];
  }

  private release(nowUs: number, args: readonly string[]): Reply {
    let count = 0;
    let held = 0;
    const free: Target[] = [];
    for (let at = 0; at < args.length; at += 3) {
      const [id = "", , targets = "[]"] = args.slice(at, at + 3);
      if (this.lines.has(id as LeaseId)) count += 1;
      if (this.table.get(id as LeaseId)?.state === "holding") held += 1;
      this.forget(id as LeaseId);
      free.push(...targetsOf(targets));
    }
    this.wake(free);
    return [count, nowUs, held];
  }

  /** Notifies waiting requests that could now hold one of these targets, a subtree above it, or a path below it. */
  private wake(targets: readonly Target[]): void {
    for (const { entry, state } of this.table.list())
      if (state === "waiting" && entry.targets.some((own) => targets.some((target) => overlap(own, target))))
        if (!this.table.isBlocked(entry)) this.publish(`go ${entry.id}`);
  }

  private list(nowUs: number, after: string, count: number): Reply {
    const paths = [...new Set([...this.table.list()].flatMap(({ entry }) => entry.targets.map(({ path }) => path)))]
      .sort((left, right) => Buffer.compare(Buffer.from(left), Buffer.from(right)))
      .filter((path) => (after.startsWith("(") ? path > after.slice(1) : true))
      .slice(0, count);
    const ids = [...this.table.list()].filter(({ entry }) => entry.targets.some(({ path }) => paths.includes(path)));
    const found = ids.map(({ entry: { id } }) => [id, this.lines.get(id)?.text, this.left(id)]);
    return [paths.length, nowUs, paths.at(-1) ?? "", found];
  }

  private bless(nowUs: number, run: string, how: string): Reply {
    if (this.ready === run) return [1, nowUs, ""];
    this.ready = undefined;
    if (!this.since?.startsWith(`${run} `)) this.since = `${run} ${nowUs}`;
    if (how === "vote") this.ready = run;
    return [how === "vote" ? 1 : 0, nowUs, this.since];
  }
}

const isAtOrOver = (theirs: Target, own: Target): boolean => theirs.path === own.path || overlap(theirs, own);

/** Parses targets from the form in which servers store them. */
function targetsOf(text: string): Target[] {
  const entry = parseRow("", `h{"t":${text}}`, 0)?.entry;
  return [...(entry?.targets ?? [])];
}
