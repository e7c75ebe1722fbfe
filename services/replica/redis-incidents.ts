import type { Config } from "../config/config.js";
import { type RedisFailure, redisServer } from "../errors/index.js";
import { isOnDuty } from "../scheduler/duty.js";
import type { Components } from "./wiring/assembly.js";

/** One late answer, or a reconnect, is not worth an incident. */
const FAILING_MS_MIN = 1_500;
/** The head start of the replica on duty, so that the others find its incident and open none. */
const HEAD_START_MS = 3_000;

/** Keeps one incident open for each Redis server that fails, however many replicas notice it, and whatever it replies. */
export class RedisIncidents {
  private readonly reported = new Set<string>();

  constructor(
    private readonly components: Components,
    private readonly config: Config,
  ) {}

  async check(): Promise<void> {
    const { redis, redisReport } = this.components;
    for (const url of redis.verdicts.urls) {
      const verdict = redis.verdicts.of(url);
      const condition = `Redis ${redisServer(url)}`;
      if (!verdict?.failure) {
        if (this.reported.delete(url)) redisReport.works(condition);
      } else if (!this.reported.has(url) && (await this.isDue(condition, performance.now() - verdict.sinceMs))) {
        this.reported.add(url);
        redisReport.failed(condition, `${this.effectOf(url, verdict.failure)} ${verdict.failure.message}.`);
      }
    }
  }

  private async isDue(condition: string, failingMs: number): Promise<boolean> {
    const { engine, notices } = this.components;
    if (failingMs < FAILING_MS_MIN) return false;
    const isEarly = failingMs < FAILING_MS_MIN + HEAD_START_MS + this.config.heartbeatMs;
    if (isEarly && !(await isOnDuty({ ...engine, limits: this.config }))) return false;
    // If the volume cannot show the others' incidents, a second one is better than none: the webhook still gets it.
    const known = await notices.incidents.all().catch(() => []);
    return !known.some(({ incident }) => incident.condition === condition && !incident.resolveTimeMs);
  }

  private effectOf(url: string, { isReply }: RedisFailure): string {
    const { indexUrls } = this.components.redis;
    if (indexUrls.length > 1 || url !== indexUrls[0]) return "A lock server gives no vote.";
    return `The Redis that holds the index ${isReply ? "refuses writes" : "does not answer"}.`;
  }
}
