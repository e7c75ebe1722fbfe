/**
 * A GlusterFS brick creates each entry as root and then chowns it. Another host that stats it in between caches root as
 * the owner for a second, and meanwhile refuses the true owner with EACCES.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { pool } from "./pool.js";
import { codeOf } from "./volume.js";

/** An entry that root has owned for longer than this really is root's. This is three times the cache's lifetime. */
const YOUNG_MS_MAX = 3_000;
const PAUSE_MS = 50;

/** Retries `call` on EACCES while one of `names` appears to have just been created by root. */
export async function pastLateOwners<T>(names: () => readonly string[], call: () => Promise<T>): Promise<T> {
  // The chown may happen between the call and the stat, so try once more after a stat that finds no such entry.
  const untilMs = performance.now() + YOUNG_MS_MAX;
  for (let isSettled = false; ; )
    try {
      return await call();
    } catch (error) {
      if (codeOf(error) !== "EACCES" || isSettled) throw error;
      isSettled = performance.now() > untilMs || !(await Promise.all(names().map(isYoungOfRoot))).includes(true);
      if (!isSettled) await sleep(PAUSE_MS);
    }
}

async function isYoungOfRoot(name: string): Promise<boolean> {
  const stat = await pool.lstat(name).catch(() => undefined);
  return stat?.owner.uid === 0 && Math.abs(Date.now() - Number(stat.ctimeNs / 1_000_000n)) < YOUNG_MS_MAX;
}
