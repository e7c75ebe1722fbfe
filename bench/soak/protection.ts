import { Rng } from "../../test/locks/leases/rng.js";
import type { Cluster } from "./cluster.js";
import { ExternalWriter } from "./external-writer.js";
import { compareHeads, MirrorDrill } from "./mirror-drill.js";
import { READING_MS } from "./recording.js";
import type { Reported } from "./reported.js";
import { every, Retrier } from "./retrier.js";
import type { Settings } from "./settings.js";
import { Snapshotter } from "./snapshotter.js";
import { compareLive } from "./verdict.js";
import type { Watcher } from "./watcher.js";
import type { WorkerPool } from "./worker-pool.js";

/** Captures, snapshots and a mirror beside the load. Each is there only if the settings ask for it. */
export class Protection {
  readonly retrier: Retrier;
  readonly outsider: ExternalWriter | undefined;
  readonly snapshotter: Snapshotter | undefined;
  readonly drill: MirrorDrill | undefined;

  constructor(
    private readonly settings: Settings,
    private readonly cluster: Cluster,
    pool: WorkerPool,
    watcher: Watcher,
  ) {
    const { seed, captureMs, snapshotMs, retentionMs } = settings;
    const rng = new Rng(seed + 1);
    this.retrier = new Retrier(cluster.clients, rng);
    if (Number.isFinite(captureMs)) this.outsider = new ExternalWriter(cluster.volume, this.retrier, watcher, rng);
    // A snapshot outlives the retention, so that nothing else keeps its revisions when it is read for the last time.
    const keepMs = Number.isFinite(retentionMs) ? 1.5 * retentionMs : 3 * snapshotMs;
    const known = async () => new Map([...(await pool.known()), ...(this.outsider?.written ?? [])]);
    if (Number.isFinite(snapshotMs)) this.snapshotter = new Snapshotter(this.retrier, rng, keepMs, known);
    if (cluster.mirrorUrl) this.drill = new MirrorDrill(cluster.mirrorUrl, this.retrier);
  }

  /** Goes on until `stop`, and then ends the rounds that are under way. */
  async run(stop: AbortSignal): Promise<void> {
    const { outsider, snapshotter, drill, settings } = this;
    await Promise.all([
      outsider && every(settings.captureMs, stop, () => outsider.round()),
      snapshotter && every(settings.snapshotMs, stop, () => snapshotter.round()),
      drill && every(READING_MS, stop, () => drill.look()),
    ]);
  }

  /** The volume, and one that is rebuilt from the mirror, must have the kept snapshots and the same `heads`. */
  async judge(heads: ReadonlyMap<string, Reported>): Promise<void> {
    const { snapshotter, drill, cluster } = this;
    await snapshotter?.compareKept(this.retrier);
    if (!drill) return;
    const directory = `${cluster.volume}.rebuilt`;
    await drill.rebuild(directory);
    const client = await cluster.serve(directory);
    const rebuilt = new Retrier([client], new Rng(this.settings.seed));
    await compareHeads(rebuilt, heads);
    await compareLive([client], directory, heads);
    await snapshotter?.compareKept(rebuilt);
  }
}
