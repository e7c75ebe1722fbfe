import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient, type Trouble } from "@safefile/client";
import type { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import type { TeamsCluster } from "./cluster.js";

const FILE = "bank/conf/count.json";
const PAUSE_MS = 20;

/** The team "bank": it writes a checked file, leads and follows, at the same replica as the other team. */
export class CarefulTeam {
  /** Each failed call, and each trouble of a loop. */
  readonly failures: string[] = [];
  terms = 0;
  private written = 0;
  private followed: string | undefined;
  private token = "";
  private readonly client: SafefileClient;

  private constructor(private readonly cluster: TeamsCluster) {
    this.client = new SafefileClient({ ...cluster.reach, token: () => this.token, retry: { attemptsMax: 1 } });
  }

  static async start(cleanup: Cleanup, cluster: TeamsCluster): Promise<CarefulTeam> {
    const team = new CarefulTeam(cluster);
    await team.write(1);
    const stop = new AbortController();
    const loops = [team.lead(stop.signal), team.follow(stop.signal)].map((loop) =>
      loop.catch((error: unknown) => stop.signal.aborted || team.failures.push(`a loop ended: ${error}`)),
    );
    cleanup.defer(async () => {
      stop.abort();
      await Promise.all(loops);
      team.client.close();
    });
    await until(() => team.terms > 0);
    return team;
  }

  /** Makes `count` writes with a new token, and returns the time of each. */
  async write(count: number): Promise<number[]> {
    this.token = await this.cluster.token("bank", 600 + this.written);
    const timesMs: number[] = [];
    while (timesMs.length < count) {
      const startMs = performance.now();
      await this.client.write(FILE, `${++this.written}`).catch((error) => this.failures.push(`a write: ${error}`));
      timesMs.push(performance.now() - startMs);
      await sleep(PAUSE_MS);
    }
    return timesMs;
  }

  get isCurrent(): boolean {
    return this.followed === `${this.written}`;
  }

  private readonly onTrouble = (trouble: Trouble | undefined): void => {
    if (trouble) this.failures.push(`a loop: ${trouble.error}`);
  };

  private lead(signal: AbortSignal): Promise<void> {
    const work = async (term: { signal: AbortSignal }): Promise<void> => {
      this.terms += 1;
      await sleep(3_600_000, undefined, { signal: term.signal });
    };
    return this.client.lead("bank/leader", work, { signal, onTrouble: this.onTrouble });
  }

  private async follow(signal: AbortSignal): Promise<void> {
    for await (const state of this.client.follow("bank/conf", { signal, onTrouble: this.onTrouble }))
      this.followed = state.text(FILE);
  }
}
