import type { Logger } from "pino";
import type { Config } from "../config/config.js";
import { rebuildCommand, treeRebuildCommand } from "../config/rebuild-command.js";
import { markOutdated } from "../mirror/lost-volume.js";
import { pause, within } from "../model/async/waiting.js";
import type { FilePath } from "../model/paths/path.js";
import { repairAdvice, restoreCommand } from "../model/repair-advice.js";
import { isOnDuty } from "../scheduler/duty.js";
import { formatLeft } from "../storage/protocol/format.js";
import { describeForeign } from "../volume/store/foreign-names.js";
import { inEachRoot } from "../volume/store/history-root.js";
import { closeMode } from "../volume/store/store-mode.js";
import { isHistoryLost, isOutdated, LOSSES, lossOf, type StoreLoss } from "./store-loss.js";
import type { Served } from "./wiring/serving.js";

/**
 * The time limit for finding out what happened to the store (`.safefile`). Without it, a hanging volume would keep the
 * replica from exiting.
 */
const DIAGNOSIS_MS_MAX = 500;
/**
 * How many checks in a row must miss `.safefile/format` before an incident is opened. A network volume's cache may hide
 * a file for some seconds after it was replaced.
 */
const FORMAT_CHECKS = 3;
/**
 * After the store is found lost, the wait before a second diagnosis. Another program may be in the middle of replacing
 * the store, which looks like a deletion until it has finished.
 */
const SETTLE_MS = 1_000;
/**
 * The pause between two searches for other programs' files in the store, counted in heartbeat intervals. It is `min`,
 * plus `perMs` for each millisecond that the last search took, up to `max`.
 */
const SEARCH_BEATS = { min: 30, perMs: 0.1, max: 1_800 };
/**
 * If the store's mode has changed, the likely cause is a `chmod -R` of the whole volume. Such a command is assumed to
 * run for at most this long. So an older ctime of the root directory is not taken as its start time.
 */
const CHMOD_MS_MAX = 3_600_000;

interface Guarded extends Pick<Served, "engine" | "notices" | "monitoring"> {
  /** Ends all calls, so that nothing more is acknowledged. */
  disconnect(): void;
  leave(reason: string): void;
}

/** Notices what other programs do to the store under a running replica, and reports it. */
export class StoreGuard {
  /** When the store's mode was last seen to deny access to other users. */
  private closedMs: number | undefined;
  private checksWithoutFormat = 0;
  private beatsToSearch = 0;
  private reported: Promise<string> | undefined;

  constructor(
    private readonly parts: Guarded,
    private readonly config: Config,
    private readonly log: Logger,
  ) {}

  /**
   * Checks the store's permissions, its file `format` and its history. Ends the replica if the store is lost. If only
   * this replica's own files in the store are deleted, its heartbeat fails and calls `explain` instead.
   */
  async check(): Promise<void> {
    const { engine, notices, leave } = this.parts;
    await this.closeModes();
    const hasFormat = (await formatLeft(engine.volume)) !== undefined;
    this.checksWithoutFormat = hasFormat ? 0 : this.checksWithoutFormat + 1;
    if (hasFormat) notices.incidents.close("format");
    if (hasFormat && !(await isOutdated(engine)) && !(await isHistoryLost(engine))) return;
    const loss = await lossOf(engine);
    if (loss) return leave(await this.report(loss));
    if (this.checksWithoutFormat < FORMAT_CHECKS) return;
    const what = ".safefile/format is damaged or missing, so no replica can start.";
    notices.incidents.open("format", {
      kind: "CORRUPTION",
      message: `${what} ${repairAdvice(this.config.volumeRoot, this.config.historyRoot)}`,
    });
  }

  /**
   * Returns the reason to log for a replica that must exit. If the store is lost, it reports the loss and returns that
   * message instead of `reason`.
   */
  async explain(reason: string): Promise<string> {
    const loss = await this.diagnose();
    return await (loss ? this.report(loss) : (this.reported ?? reason));
  }

  async searchForeign(signal: AbortSignal): Promise<void> {
    const { engine, notices } = this.parts;
    const { incidents } = notices;
    const startMs = performance.now();
    if (--this.beatsToSearch > 0) return;
    const { min, perMs, max } = SEARCH_BEATS;
    this.beatsToSearch = min;
    if (!incidents.isOpen("foreign") && !(await isOnDuty({ ...engine, limits: this.config }))) return;
    const message = await describeForeign(engine.volume, signal);
    this.beatsToSearch = Math.min(max, min + perMs * (performance.now() - startMs));
    if (!message) return incidents.close("foreign");
    if (!incidents.isOpen("foreign")) this.log.warn(message);
    incidents.open("foreign", { kind: "VOLUME", message });
  }

  private async closeModes(): Promise<void> {
    const { engine, notices } = this.parts;
    const { incidents } = notices;
    const nowMs = Date.now();
    for (const controlPath of inEachRoot(engine.volume, ".")) {
      const shown = controlPath === "." ? ".safefile" : this.config.historyRoot;
      const key = `mode ${controlPath}`;
      const opened = await closeMode(engine.volume, controlPath);
      if (opened?.isClosed !== false) incidents.close(key);
      if (!opened || incidents.isOpen(key)) continue;
      const what = `${shown} has got mode ${opened.mode.toString(8)}, which lets other users into the history.`;
      const beforeMs = (await this.beforeRootChmodMs()) ?? this.closedMs;
      const undo = beforeMs
        ? ` If the modes of your files were changed, too, ${restoreCommand(beforeMs)} takes all files back to ` +
          "the last state that is recorded before; try it with --dry-run."
        : "";
      const message = opened.isClosed
        ? `${what} The replica has set mode 700 again. Keep \`chmod -R\` out of ${shown}.${undo}`
        : `${what} The replica cannot change that: give ${shown} mode 700, and the replicas' user as its owner.`;
      this.log.warn(message);
      if (opened.isClosed) incidents.report({ kind: "ACCESS", message }, key);
      else incidents.open(key, { kind: "ACCESS", message });
    }
    this.closedMs = nowMs;
  }

  /**
   * Estimates when a `chmod -R` of the volume began, so that the incident can suggest a time to restore to. The command
   * changes the root directory first, so the root's ctime is the start time. But chmod leaves the mtime alone. If ctime
   * and mtime are equal, the last change was something else, and the result is undefined.
   */
  private async beforeRootChmodMs(): Promise<number | undefined> {
    const root = await this.parts.engine.volume.peek("." as FilePath).catch(() => undefined);
    if (!root?.ctimeNs || root.ctimeNs === root.mtimeNs) return undefined;
    const beforeMs = Number(root.ctimeNs / 1_000_000n) - 1;
    return Date.now() - beforeMs < CHMOD_MS_MAX ? beforeMs : undefined;
  }

  private diagnose(): Promise<StoreLoss | undefined> {
    return within(DIAGNOSIS_MS_MAX, lossOf(this.parts.engine)).catch(() => undefined);
  }

  private report(loss: StoreLoss): Promise<string> {
    this.reported ??= this.reportOnce(loss);
    return this.reported;
  }

  /**
   * Stops serving, and reports the loss to the webhook. The incident is not written to disk, because incidents are kept
   * in the store that was lost. Returns the incident's message.
   */
  private async reportOnce(first: StoreLoss): Promise<string> {
    const { engine, notices, monitoring, disconnect } = this.parts;
    disconnect();
    await pause(SETTLE_MS);
    const loss = (await this.diagnose()) ?? first;
    const command = (loss === "history" ? rebuildCommand : treeRebuildCommand)(this.config);
    if (loss === "outdated" && command && !engine.volume.roots)
      await within(DIAGNOSIS_MS_MAX, markOutdated(engine.volume)).catch(() => undefined);
    const way = command ? ` and all replicas, and run ${command}.` : ". No mirror is set, so restore a backup.";
    const advice = loss === "partial" ? ", and start the replica: it says whether more has to be done." : way;
    const message = `Another program has ${LOSSES[loss]}, so the replica ends. Stop that program${advice}`;
    notices.incidents.open("store", { kind: "CORRUPTION", message }, false);
    await monitoring.sendPending();
    return message;
  }
}
