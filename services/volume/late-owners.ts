/**
 * A brick of GlusterFS makes a new file or directory as root, and then gives it to its owner. Another host that looks in
 * between sees it as root's, and its cache keeps that for a second. It then refuses the true owner with EACCES.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { pool } from "./pool.js";
import { codeOf } from "./volume.js";

/** What root has owned for longer is root's. This is three times the life of that cache. */
const YOUNG_MS_MAX = 3_000;
const PAUSE_MS = 50;

/** Makes `call` again while it is refused and one of `names` has only just been made by root. */
export async function pastLateOwners<T>(names: () => readonly string[], call: () => Promise<T>): Promise<T> {
  // The owner may arrive between the call and the look, so only a refusal that follows a look counts.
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
