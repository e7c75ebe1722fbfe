/**
 * Works around a race in GlusterFS, whose server creates each entry as root and then chowns it. A host that stats the
 * entry between these steps caches root as the owner for a second. Meanwhile, the true owner gets EACCES there.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { pool } from "../pool.js";
import { codeOf } from "../volume.js";

/**
 * How long after an entry's ctime the owner root may be a stale cache value. This is three times the cache's lifetime.
 */
const YOUNG_MS_MAX = 3_000;
const PAUSE_MS = 50;

/** Retries `call` on EACCES while one of `names` appears to have just been created by root. */
export async function pastLateOwners<T>(names: () => readonly string[], call: () => Promise<T>): Promise<T> {
  // The chown may happen between the failed call and the stat. So even when the stat finds no new entry of root, the
  // call is retried one last time.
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
