import { setTimeout as sleep } from "node:timers/promises";
import { type Revision, type SafefileClient, SafefileError } from "@safefile/client";
import { hexOf } from "./history.js";

const PAUSE_MS = 25;
/** How long a watcher may wait for changes of dead replicas, whose operations must be resolved first. */
const LATE_MS_MAX = 30_000 * Number(process.env.SLOWNESS || 1);

/** Watches all changes while replicas are killed, and compares the events with the history of each path. */
export class Watched {
  private readonly told = new Map<string, string[]>();
  /** How often the service said that changes may have been missed. */
  gaps = 0;

  constructor(private readonly clients: () => readonly SafefileClient[]) {}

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
    this.told.set(path, [...(this.told.get(path) ?? []), named(revision)]);
  }

  /** Where the events of a path and its history differ, one line for each path. */
  async problems(paths: readonly string[]): Promise<string[]> {
    const problems: string[] = [];
    const client = this.clients()[0] as SafefileClient;
    for (const path of paths) {
      const history: string[] = [];
      for await (const revision of client.revisions(path)) history.unshift(named(revision));
      const untilMs = performance.now() + LATE_MS_MAX;
      while (this.told.get(path)?.at(-1) !== history.at(-1) && performance.now() < untilMs) await sleep(PAUSE_MS);
      const told = this.told.get(path) ?? [];
      const differs = history.findIndex((each, at) => each !== told[at]);
      if (differs >= 0) problems.push(`${path}: a watcher was told ${told[differs]}, and it is ${history[differs]}`);
      else if (told.length > history.length)
        problems.push(`${path}: a watcher was told ${told[history.length]} as well`);
    }
    return problems;
  }
}

const named = ({ revision, sha256 }: Revision): string => `revision ${revision}, ${hexOf(sha256).slice(0, 8)}`;
