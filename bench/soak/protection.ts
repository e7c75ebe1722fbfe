import { Dice } from "../../test/locks/leases/dice.js";
import type { Cluster } from "./cluster.js";
import type { Crew } from "./crew.js";
import { compareHeads, MirrorDrill } from "./mirror-drill.js";
import { Outsider } from "./outsider.js";
import { every, Patience } from "./patience.js";
import { Photographer } from "./photographer.js";
import { READING_MS } from "./recording.js";
import type { Settings } from "./settings.js";
import type { Told } from "./told.js";
import { compareLive } from "./verdict.js";
import type { Watcher } from "./watcher.js";

/** Captures, snapshots and a mirror beside the load. Each is there only if the settings ask for it. */
export class Protection {
  readonly patience: Patience;
  readonly outsider: Outsider | undefined;
  readonly photographer: Photographer | undefined;
  readonly drill: MirrorDrill | undefined;

  constructor(
    private readonly settings: Settings,
    private readonly cluster: Cluster,
    crew: Crew,
    watcher: Watcher,
  ) {
    const { seed, captureMs, snapshotMs, retentionMs } = settings;
    const dice = new Dice(seed + 1);
    this.patience = new Patience(cluster.clients, dice);
    if (Number.isFinite(captureMs)) this.outsider = new Outsider(cluster.volume, this.patience, watcher, dice);
    // A snapshot outlives the retention, so that nothing else keeps its revisions when it is read for the last time.
    const keepMs = Number.isFinite(retentionMs) ? 1.5 * retentionMs : 3 * snapshotMs;
    const known = async () => new Map([...(await crew.known()), ...(this.outsider?.written ?? [])]);
    if (Number.isFinite(snapshotMs)) this.photographer = new Photographer(this.patience, dice, keepMs, known);
    if (cluster.mirrorUrl) this.drill = new MirrorDrill(cluster.mirrorUrl, this.patience);
  }

  /** Goes on until `stop`, and then ends the rounds that are under way. */
  async run(stop: AbortSignal): Promise<void> {
    const { outsider, photographer, drill, settings } = this;
    await Promise.all([
      outsider && every(settings.captureMs, stop, () => outsider.round()),
      photographer && every(settings.snapshotMs, stop, () => photographer.round()),
      drill && every(READING_MS, stop, () => drill.look()),
    ]);
  }

  /** The volume, and one that is rebuilt from the mirror, must have the kept snapshots and the same `heads`. */
  async judge(heads: ReadonlyMap<string, Told>): Promise<void> {
    const { photographer, drill, cluster } = this;
    await photographer?.compareKept(this.patience);
    if (!drill) return;
    const directory = `${cluster.volume}.rebuilt`;
    await drill.rebuild(directory);
    const client = await cluster.serve(directory);
    const rebuilt = new Patience([client], new Dice(this.settings.seed));
    await compareHeads(rebuilt, heads);
    await compareLive([client], directory, heads);
    await photographer?.compareKept(rebuilt);
  }
}
