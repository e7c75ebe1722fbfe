import { availableParallelism, cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

/** Tests start servers of their own, so one file can keep a processor busy. */
const SLOTS = Math.min(4, availableParallelism());
/** Files that wait may all wake at once. More of them would then upset each other's timing. */
const SLOTS_MAX = 2 * SLOTS;
const POLL_MS = 1_000;
/** How much of one processor must have been idle for another file to start. */
const IDLE_MIN = 0.4;

const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);

/** Runs `work` for each item, in their order: one for each processor, and more while the processors are not busy. */
export async function inSlots<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const running = new Set<Promise<void>>();
  let look = { atMs: performance.now(), idleMs: idleMs() };
  const hasSpace = (): boolean => {
    if (running.size < SLOTS) return true;
    if (performance.now() - look.atMs < POLL_MS) return false;
    const before = look;
    look = { atMs: performance.now(), idleMs: idleMs() };
    return running.size < SLOTS_MAX && look.idleMs - before.idleMs > IDLE_MIN * (look.atMs - before.atMs);
  };
  for (const item of items) {
    while (!hasSpace()) await Promise.race([...running, sleep(POLL_MS / 4)]);
    const one: Promise<void> = work(item).finally(() => running.delete(one));
    running.add(one);
  }
  await Promise.all(running);
}
