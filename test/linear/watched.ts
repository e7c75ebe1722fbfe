import { setTimeout as sleep } from "node:timers/promises";
import { type Revision, type SafefileClient, SafefileError } from "@safefile/client";
import { hexOf } from "./history.js";

const PAUSE_MS = 25;
/** How long a watcher may wait for changes of dead replicas, whose operations must be resolved first. */
const LATE_MS_MAX = 30_000 * Number(process.env.SLOWNESS || 1);

/** Watches all changes while replicas are killed, and compares the events with the history of each path. */
export class Watched {
  private readonly reported = new Map<string, { readonly name: string; readonly gapsBefore: number }[]>();
  /** How often the service said that changes may have been missed. */
  gaps = 0;

  constructor(
    private readonly clients: () => readonly SafefileClient[],
    /**
     * Whether the index may move. Revisions may then be missing where the service has reported a gap. One may also come
     * again, since a watch promises each at least once.
     */
    private readonly allowsGaps = false,
  ) {}

  /** Calls `begun` when every later change will be reported. */
  async run(until: AbortSignal, begun: () => void): Promise<void> {
    let resumeToken = "";
    for (let at = 0; !until.aborted; at++) {
      const clients = this.clients();
      const client = clients[at % clients.length] as SafefileClient;
      try {
        for await (const message of client.watch("", { recursive: true, resumeToken, signal: until })) {
          ({ resumeToken } = message);
          const { event } = message;
          if (event.case === "gap") this.gaps += 1;
          if (event.case === "change" && event.value.revision) this.add(event.value.revision);
          begun();
        }
      } catch (error) {
        if (!(error instanceof SafefileError)) throw error;
        if (!until.aborted) await sleep(PAUSE_MS);
      }
    }
  }

  private add(revision: Revision): void {
    const { path } = revision;
    this.reported.set(path, [...(this.reported.get(path) ?? []), { name: named(revision), gapsBefore: this.gaps }]);
  }

  /** Where the events of a path and its history differ, one line for each path. */
  async problems(paths: readonly string[]): Promise<string[]> {
    const problems: string[] = [];
    const client = this.clients()[0] as SafefileClient;
    for (const path of paths) {
      const history: string[] = [];
      for await (const revision of client.revisions(path)) history.unshift(named(revision));
      const untilMs = performance.now() + LATE_MS_MAX;
      while (this.reported.get(path)?.at(-1)?.name !== history.at(-1) && performance.now() < untilMs)
        await sleep(PAUSE_MS);
      const problem = this.firstDifference(path, history);
      if (problem) problems.push(`${path}: a watcher was ${problem}`);
    }
    return problems;
  }

  private firstDifference(path: string, history: readonly string[]): string | undefined {
    let next = 0;
    let gaps = 0;
    const told = new Set<string>();
    for (const { name, gapsBefore } of this.reported.get(path) ?? []) {
      if (this.allowsGaps && told.has(name)) continue;
      told.add(name);
      if (this.allowsGaps && gapsBefore > gaps) next = Math.max(next, history.indexOf(name));
      if (name !== history[next]) return `told ${name}, and it is ${history[next]}`;
      next += 1;
      gaps = gapsBefore;
    }
    return next < history.length ? `not told ${history[next]}` : undefined;
  }
}

const named = ({ revision, sha256 }: Revision): string => `revision ${revision}, ${hexOf(sha256).slice(0, 8)}`;
