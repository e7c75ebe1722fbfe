import type { Logger } from "pino";
import type { DrainCounts } from "../api/dependencies.js";
import type { Config } from "../config/config.js";
import { DrainingError } from "../errors/index.js";
import { until, within } from "../model/async/waiting.js";
import { handOver } from "./hand-over.js";
import { LastCopies } from "./last-copies.js";
import type { Components } from "./wiring/assembly.js";

const STEP_MS = 10;

/** How a drain moves its replica through the states that `Replica` lists. */
export interface DrainPhases {
  readonly draining: AbortController;
  readonly stopping: AbortController;
  /** False if the replica has never taken changes. It then leaves the history root and the mirror alone. */
  readonly hasServed: boolean;
  endBackground(): Promise<void>;
}

/**
 * The graceful shutdown of a replica. It takes no new changes, and gives those under way `drainMs` to finish. Then
 * those that have not reached the journal stop, and the others get `drainGraceMs` more. The history root and the mirror
 * get the time that the changes leave. So it always ends.
 */
export class Drain {
  /** When the time for draining is over, by the monotonic clock. */
  private endMs = 0;
  private readonly copies: LastCopies;

  constructor(
    private readonly components: Components,
    private readonly config: Config,
    private readonly log: Logger,
  ) {
    this.copies = new LastCopies(components, log);
  }

  get leftMs(): number {
    return Math.max(0, this.endMs - performance.now());
  }

  /** Whether all changes have ended, and have reached the history root and the mirror. */
  get isComplete(): boolean {
    return this.changes === 0 && this.copies.areComplete;
  }

  async run(drainMs: number, phases: DrainPhases): Promise<DrainCounts> {
    const { server, restores, capturing, treeJobs, watches, notices, engine } = this.components;
    const graceMs = this.config.drainGraceMs / 2;
    const underWay = this.changes;
    this.endMs = performance.now() + drainMs;
    phases.draining.abort();
    engine.uploads.leave();
    server.calls.endStreams(new DrainingError());
    for (const each of [restores, capturing.jobs, treeJobs, watches]) each.close();
    await this.untilIdle(drainMs);
    phases.stopping.abort(new DrainingError());
    server.calls.abortChanges();
    const limit = AbortSignal.timeout(Math.ceil(Math.max(this.leftMs, graceMs)));
    await this.untilIdle(graceMs);
    const aborted = Math.min(underWay, notices.aborted + this.changes);
    if (phases.hasServed) await this.copies.make(limit);
    const endBackground = async (): Promise<void> => {
      await phases.endBackground();
      await this.copies.ended();
    };
    await within(graceMs, handOver(this.components, this.config, endBackground, this.log)).catch((error: unknown) =>
      this.log.warn({ error: String(error) }, "another replica has to resolve what is left of this one"),
    );
    return { finished: underWay - aborted, aborted };
  }

  /** How many changes are under way. */
  private get changes(): number {
    const { pipeline, large } = this.components.engine;
    return pipeline.size + large.size;
  }

  private async untilIdle(ms: number): Promise<void> {
    const { uploads } = this.components.engine;
    await until({ msMax: ms, pauseMs: STEP_MS }, () => this.changes + uploads.size === 0);
  }
}
