import assert from "node:assert/strict";
import { inQueue } from "../model/async/queue-waits.js";
import { PriorityMutex } from "./priority-mutex.js";
import { TASKS, type TaskName, WAITS } from "./table.js";
import { context, Task } from "./task.js";

/** The most tasks that `Scheduler.list` returns for a status report. */
const LISTED_MAX = 50;

/**
 * The status of a task, for reports. It contains no path, since readers of a report may lack the right to see the path.
 */
export interface TaskStatus {
  readonly name: string;
  readonly ageMs: number;
  readonly awaited?: { readonly what: string; readonly ms: number } | undefined;
}

/**
 * Runs the tasks of one replica, as table.ts defines them. Tasks that write packs or head tables take the history
 * mutex. That only avoids wasted work and keeps callers from waiting behind long work. Correctness rests on the
 * compare-and-swap of the manifest, since other replicas run concurrently anyway. There are two rules:
 *
 * 1. A task releases the mutex while it waits for a replica or another task (waits.ts), so waits cannot form a cycle.
 * 2. A task yields the mutex to one of higher priority wherever a pause loses no work.
 */
export class Scheduler {
  private readonly tasks = new Set<Task>();
  private readonly history = new PriorityMutex<Task>();
  private readonly singles = new Map<TaskName, PriorityMutex<Task>>();

  /**
   * Runs `work` as a task. If it is called from another task, that task counts as waiting for the new one. `signal`
   * aborts the new task's wait for a mutex.
   */
  run<T>(name: TaskName, signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    const parent = context.getStore();
    const task = new Task(name, parent, this.history, signal);
    const run = (): Promise<T> => context.run(task, () => this.carryOut(task, signal, work));
    return parent ? parent.aside({ what: `its ${name}`, sinceMs: task.beganMs, task }, run) : run();
  }

  /** Runs `work` as a task for which the calling task does not wait. */
  start<T>(name: TaskName, work: () => Promise<T>): Promise<T> {
    return context.run(undefined, () => this.run(name, undefined, work));
  }

  /** Runs the handler of an RPC. A long call runs as the task `name`. */
  call<T>(name: TaskName | undefined, work: () => Promise<T>): Promise<T> {
    return name ? this.start(name, work) : work();
  }

  isRunning(name: TaskName): boolean {
    return [...this.tasks].some((task) => task.name === name);
  }

  /**
   * What runs and what waits, the oldest first. Jobs that wait for their turn come last, since they may be many.
   * Periodic work is left out in its first second.
   */
  list(): TaskStatus[] {
    const nowMs = performance.now();
    const shown = [...this.tasks].filter(({ name, beganMs }) => !TASKS[name].every || nowMs - beganMs >= 1_000);
    const rankOf = ({ awaited }: Task): number => Number(awaited?.what === WAITS.turn.for);
    shown.sort((left, right) => rankOf(left) - rankOf(right));
    return shown.slice(0, LISTED_MAX).map(({ name, beganMs, awaited }) => {
      const holder = awaited?.what === "the history" && this.history.holder?.name;
      const detail = holder ? `, which "${holder}" has` : awaited?.incarnation ? ` (${awaited.incarnation})` : "";
      const wait = awaited && { what: awaited.what + detail, ms: Math.round(nowMs - awaited.sinceMs) };
      return { name, ageMs: Math.round(nowMs - beganMs), awaited: wait };
    });
  }

  private async carryOut<T>(task: Task, signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    const { name } = task;
    if (TASKS[name].isSingle && !this.singles.has(name)) this.singles.set(name, new PriorityMutex());
    const single = this.singles.get(name);
    this.assertNoCycle(task, single ? [this.history, ...this.singles.values()] : [this.history]);
    this.tasks.add(task);
    try {
      const earlier = { what: `an earlier ${name}`, sinceMs: task.beganMs };
      if (single) {
        const enter = () => single.enter(task, 0, signal);
        await task.showing(earlier, () => (single.holder ? inQueue(earlier.what, enter()) : enter()));
      }
      await task.enter();
      return await work();
    } finally {
      task.end();
      single?.leave(task);
      this.tasks.delete(task);
    }
  }

  /**
   * Asserts that starting `task` cannot deadlock. Its ancestors (its parent task, that task's parent, and so on) all
   * wait for it, so none of them may hold one of the mutexes in `lines`. These always include the history mutex. If
   * only one task of this name may run at a time (`isSingle`), they also include the mutexes of all such names. Thus
   * every chain of waits in a replica ends at a running task, or at another replica.
   */
  private assertNoCycle(task: Task, lines: readonly PriorityMutex<Task>[]): void {
    for (let waiter = task.parent; waiter; waiter = waiter.parent)
      for (const { holder } of lines)
        assert(holder !== waiter, `"${waiter.name}" would wait for "${task.name}", and keep others waiting meanwhile`);
  }
}
