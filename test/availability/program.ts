import { readFile } from "node:fs/promises";
import path from "node:path";
import { pause, until } from "../../services/model/async/waiting.js";
import type { Driver } from "../conformance/driver.js";

/** Six programs then take about half of two cores. With more, their calls queue even while nothing fails. */
const PACE_MS = 800;
const RESTORE_PACE_MS = 4_000;
/** How long the watch gets for the last change. */
const LAST_EVENT_MS_MAX = 20_000;

interface Result {
  readonly result: { readonly operationId: string; readonly revision: { readonly revision: string | number } };
}

/** What a program has noticed during one event. */
export interface Noticed {
  calls: number;
  readonly failures: string[];
  lostLocks: number;
  gaps: number;
  /** The longest call of each verb; the longest delay of the `watch`; and the longest wait for any `create`. */
  readonly pausesMs: Map<string, number>;
  /** Changes that do not count exactly once, or that a watch has missed without a gap. */
  readonly miscounts: string[];
}

/** A program that writes, updates, holds a lock, watches and restores, through a driver. It never repeats a call. */
export class Program {
  readonly noticed: Noticed = { calls: 0, failures: [], lostLocks: 0, gaps: 0, pausesMs: new Map(), miscounts: [] };
  private readonly ending = new AbortController();
  private readonly loops: Promise<unknown>[] = [];
  /** When the last finished round of each activity began. */
  private readonly begunMs = new Map<string, number>();
  private readonly updates: string[] = [];
  /** When each revision of the watched file was acknowledged. */
  private readonly written = new Map<number, number>();
  private heard = 0;

  constructor(
    private readonly driver: Driver,
    /** Also names its client, its lock and its watch in the driver. */
    private readonly directory: string,
    /** The drivers of version 0.4.0 have no `update`. */
    private readonly updateVerb: "update" | "append",
  ) {}

  async start(connection: object): Promise<void> {
    const { directory: handle } = this;
    const content = { text: "x" };
    await this.tell("open", connection);
    const good = await this.tell<Result>("write", { path: `${handle}/tree/file`, content: { text: "good" } });
    const { lockId } = await this.tell<{ lockId: string }>("hold", { targets: [{ path: `${handle}/leader` }], handle });
    await this.tell("watch", { path: `${handle}/watched`, handle });
    void this.watch();
    this.repeat("write", PACE_MS, async (round) => {
      const { result } = await this.tell<Result>("write", { path: `${handle}/watched`, content: { text: `${round}` } });
      const revision = Number(result.revision.revision);
      this.written.set(revision, performance.now());
      if (revision > round || revision < this.written.size)
        this.noticed.miscounts.push(`write ${round} made revision ${revision}`);
    });
    this.repeat("update", PACE_MS, async (round) => {
      const text = `${round}\n`;
      const change = this.updateVerb === "update" ? { suffix: text } : { content: { text } };
      await this.tell(this.updateVerb, { path: `${handle}/log`, ...change });
      this.updates.push(`${round}`);
    });
    this.repeat("fenced write", PACE_MS, () => this.tell("write", { path: `${handle}/report`, content, lockId }));
    this.repeat("restore", RESTORE_PACE_MS, () => this.restore(good.result.operationId));
    this.loops.push(this.createFiles());
  }

  /** Whether each activity has finished a round that began after `sinceMs`. */
  hasWorkedSince(sinceMs: number): boolean {
    return [...this.begunMs.values()].every((ms) => ms > sinceMs);
  }

  /** Ends the work, and compares what was acknowledged with the files on `volume`. */
  async finish(volume: string): Promise<Noticed> {
    const { noticed, directory: handle } = this;
    this.ending.abort();
    await Promise.all(this.loops);
    const last = await this.tell<Result>("write", { path: `${handle}/watched`, content: { text: "last" } });
    const isHeard = () => this.heard >= Number(last.result.revision.revision);
    if (!(await until({ pauseMs: 20, msMax: LAST_EVENT_MS_MAX }, isHeard)))
      noticed.failures.push("the watch has stalled");
    const { lost } = await this.tell<{ lost: boolean }>("held", { handle });
    const { released } = await this.tell<{ released: boolean }>("unhold", { handle });
    if (lost || !released) noticed.lostLocks += 1;
    const lines = (await readFile(path.join(volume, handle, "log"), "utf8")).trim().split("\n");
    if (new Set(lines).size < lines.length || this.updates.some((each) => !lines.includes(each)))
      noticed.miscounts.push(`${this.updates.length} updates have left ${lines}`);
    const result = { ...noticed, failures: [...noticed.failures] };
    await this.tell("close", {});
    return result;
  }

  private async tell<T>(verb: string, args: object): Promise<T> {
    this.noticed.calls += 1;
    const begunMs = performance.now();
    const { value, error } = await this.driver.tell({ verb, client: this.directory, args });
    if (verb !== "watchNext") this.notePause(verb, begunMs);
    if (error) throw new Error(`${verb}: ${error.other ?? `${error.reason ?? error.code}: ${error.message}`}`);
    return value as T;
  }

  private readonly failed = (error: Error): void => void this.noticed.failures.push(error.message);

  private notePause(activity: string, sinceMs: number): void {
    const { pausesMs } = this.noticed;
    pausesMs.set(activity, Math.max(pausesMs.get(activity) ?? 0, performance.now() - sinceMs));
  }

  private repeat(activity: string, paceMs: number, work: (round: number) => Promise<unknown>): void {
    const loop = async (): Promise<void> => {
      for (let round = 1; await pause(paceMs * (0.5 + Math.random()), this.ending.signal); round++) {
        const begunMs = performance.now();
        await work(round).catch(this.failed);
        this.begunMs.set(activity, begunMs);
      }
    };
    this.begunMs.set(activity, 0);
    this.loops.push(loop());
  }

  /** No call waits for the one before it, so this shows the pause of paths that no replica was changing. */
  private async createFiles(): Promise<void> {
    const calls = [];
    let waitingMs: number | undefined;
    const created = (): void => {
      if (waitingMs !== undefined) this.notePause("create", waitingMs);
      waitingMs = undefined;
    };
    while (await pause(PACE_MS, this.ending.signal)) {
      waitingMs ??= performance.now();
      const args: object = { path: `${this.directory}/new-${calls.length}`, content: { text: "x" }, ifRevision: 0 };
      calls.push(this.tell("write", args).then(created, this.failed));
    }
    await Promise.all(calls);
  }

  private async restore(asOfOperation: string): Promise<void> {
    const tree = `${this.directory}/tree`;
    await this.tell("write", { path: `${tree}/file`, content: { text: "ruined" } });
    const { restoreId } = await this.tell<{ restoreId: string }>("startRestore", {
      path: tree,
      tree: true,
      asOfOperation,
    });
    const { events } = await this.tell<{ events: object[] }>("watchRestore", { restoreId });
    const { content } = await this.tell<{ content: { text: string } }>("read", { path: `${tree}/file` });
    if (content.text !== "good") throw new Error(`the restore has ended with ${JSON.stringify(events.at(-1))}`);
  }

  /** Ends with an error when the client is closed. */
  private async watch(): Promise<void> {
    type Event = { gap?: object; change?: { revision: { revision: string | number } } };
    try {
      for (let isAfterGap = false; ; ) {
        const { events } = await this.tell<{ events: Event[] }>("watchNext", { handle: this.directory, changes: 1 });
        if (events.length === 0) return;
        for (const { gap, change } of events) {
          if (gap) this.noticed.gaps += 1;
          isAfterGap ||= Boolean(gap);
          if (!change) continue;
          const revision = Number(change.revision.revision);
          if (revision !== this.heard + 1 && !isAfterGap)
            this.noticed.miscounts.push(`watched ${revision} after ${this.heard}`);
          this.notePause("watch", this.written.get(revision) ?? performance.now());
          this.heard = revision;
          isAfterGap = false;
        }
      }
    } catch (error) {
      this.failed(error as Error);
    }
  }
}
