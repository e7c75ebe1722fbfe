/** How the code of a task waits and gives way. Outside of a task these only wait. */
import { type RetryLimits, until } from "../model/waiting.js";
import { WAITS, type WaitName } from "./table.js";
import { type Awaited, currentTask } from "./task.js";

/** The pause between two looks grows from the first to the second. */
const POLL_MS = [4, 100] as const;

/** Runs `wait` while the task has nothing that another task needs. */
export function waitInTask<T>(name: WaitName, wait: (awaited: Awaited) => Promise<T>): Promise<T> {
  const awaited: Awaited = { what: WAITS[name].for, sinceMs: performance.now() };
  return currentTask()?.aside(awaited, () => wait(awaited)) ?? wait(awaited);
}

/**
 * Repeats `probe` as long as it finds a replica to wait for, which `replicaIn` names. Returns the last finding, also when
 * the patience has ended.
 */
export function waitForReplica<T>(
  name: WaitName,
  retryLimits: Pick<RetryLimits, "msMax" | "signal">,
  probe: () => Promise<T>,
  replicaIn: (found: T) => string | undefined,
): Promise<T> {
  return waitInTask(name, async (awaited) => {
    let found!: T;
    const pauseMs = (attempt: number): number => Math.min(POLL_MS[1], POLL_MS[0] * 1.5 ** (attempt - 1));
    await until({ ...retryLimits, pauseMs }, async () => {
      found = await probe();
      const incarnation = replicaIn(found);
      if (awaited.incarnation && incarnation !== awaited.incarnation) awaited.sinceMs = performance.now();
      awaited.incarnation = incarnation;
      return incarnation === undefined;
    });
    return found;
  });
}

/** Lets tasks of higher priority have the history first, if any waits for it. */
export const giveWay = (): Promise<void> | undefined => currentTask()?.giveWay();

/** Runs a long step whose result still counts after other tasks have added packs, so that it may pause anywhere. */
export async function pausably<T>(step: () => Promise<T>): Promise<T> {
  const task = currentTask();
  if (!task) return await step();
  await giveWay();
  task.pausable += 1;
  return await step().finally(() => {
    task.pausable -= 1;
  });
}

/** For loops that such a step may be in. Undefined if the task goes on. */
export const giveWayIfPausable = (): Promise<void> | undefined => (currentTask()?.pausable ? giveWay() : undefined);
