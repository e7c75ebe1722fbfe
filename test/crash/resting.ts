import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { batonDirectory } from "../../services/storage/protocol/baton.js";
import { codeOf } from "../../services/volume/volume.js";

const SLOWNESS = Number(process.env.SLOWNESS || 1);
const POLL_MS = 20 * SLOWNESS;
/** A killed replica of another host holds the barrier until it is declared dead. */
const COLD_MS_MAX = 90_000 * SLOWNESS;

/** Settings with which replicas retire batons every few seconds. */
export const RETIRING = { compactMs: 400 * SLOWNESS };

/**
 * Keeps writers away from one path after the other, because only the baton of an idle path is retired. Every second
 * rest lasts until the path is cold. The others end at a random moment, so that writers meet every step of a
 * retirement.
 */
export class Resting {
  /** How often a path went cold, and got a baton again. */
  warmed = 0;
  private path: string | undefined;
  private coldMs = performance.now();

  constructor(
    private readonly volume: string,
    private readonly paths: readonly string[],
  ) {}

  /** Whether writers have to leave `path` alone. */
  has(path: string): boolean {
    return path === this.path;
  }

  async run(until: AbortSignal): Promise<void> {
    const waitFor = async (isOver: () => Promise<boolean>): Promise<void> => {
      while (!until.aborted && !(await isOver())) await sleep(POLL_MS);
    };
    for (let rest = 0; !until.aborted; rest++) {
      const path = this.paths[Math.floor(Math.random() * this.paths.length)] as string;
      const isHot = async () => (await this.heatOf(path)) === "hot";
      const endMs = rest % 2 === 0 ? Infinity : performance.now() + Math.random() * 3 * RETIRING.compactMs;
      let isCold = false;
      await waitFor(isHot);
      this.path = path;
      await waitFor(async () => {
        isCold = (await this.heatOf(path)) === "cold";
        return isCold || performance.now() > endMs;
      });
      this.path = undefined;
      await waitFor(isHot);
      if (isCold && !until.aborted) this.warmed += 1;
      if (isCold) this.coldMs = performance.now();
    }
  }

  /** Waits until paths have gone cold and hot again more often than `before`. */
  async warmedAgain(before = 0, until?: AbortSignal): Promise<void> {
    // Compaction has to catch up with all that was written since a path last went cold, while callers go on.
    const backlogMs = performance.now() - this.coldMs;
    for (
      const endMs = performance.now() + COLD_MS_MAX + backlogMs;
      this.warmed <= before && !until?.aborted;
      await sleep(POLL_MS)
    )
      assert(
        performance.now() < endMs,
        this.path ? `the baton of ${this.path} is not retired` : "no path gets a baton",
      );
  }

  /** Undefined while the volume does not answer. */
  private heatOf(path: string): Promise<"hot" | "cold" | undefined> {
    return readdir(`${this.volume}/.safefile/${batonDirectory({ hash: pathHash(path as FilePath) })}`).then(
      (names) => (names.length > 0 ? "hot" : undefined),
      (error: unknown) => (codeOf(error) === "ENOENT" ? "cold" : undefined),
    );
  }
}
