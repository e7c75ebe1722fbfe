import { AsyncLocalStorage } from "node:async_hooks";
import type { PriorityMutex } from "./priority-mutex.js";
import { PRIORITIES, TASKS, type TaskName } from "./table.js";

/** What a task waits for. */
export interface Awaited {
  readonly what: string;
  /** The replica that it depends on, if that is known. */
  incarnation?: string | undefined;
  /** By the monotonic clock. */
  sinceMs: number;
  /** Set if it is a task that the waiter has started. */
  readonly task?: Task;
}

/** The task on whose behalf the code runs, so that a wait deep below it can give its place up. */
export const context = new AsyncLocalStorage<Task | undefined>();
export const currentTask = (): Task | undefined => context.getStore();

/**
 * One run of a row of the table.
 *
 *     queued ──enter()──▶ running ──aside()──▶ waiting ──enter()──▶ running ──end()──▶ ended
 *
 * A task that needs the history has it only while it is running. So no task waits for one that waits.
 */
export class Task {
  readonly beganMs = performance.now();
  /** How many of its steps under way lose nothing by a pause. */
  pausable = 0;
  private readonly waits: Awaited[] = [];
  /** How many of its steps wait for something other than the history. */
  private away = 0;
  private queued: Promise<void> | undefined;
  private hasEnded = false;

  constructor(
    readonly name: TaskName,
    readonly parent: Task | undefined,
    private readonly history: PriorityMutex<Task>,
    private readonly signal: AbortSignal | undefined,
  ) {}

  get awaited(): Awaited | undefined {
    return this.waits.at(-1);
  }

  /** What it waits for in the end, through the tasks that it has started. */
  get obstacle(): Awaited | undefined {
    const { awaited } = this;
    return awaited?.task ? awaited.task.obstacle : awaited;
  }

  /** Takes the history, if its row needs that. Steps that run side by side share one wait. */
  async enter(): Promise<void> {
    const { priority } = TASKS[this.name];
    if (!priority || this.history.holder === this || this.hasEnded) return;
    this.queued ??= this.showing({ what: "the history", sinceMs: performance.now() }, () =>
      this.history.enter(this, PRIORITIES.indexOf(priority), this.signal),
    ).finally(() => {
      this.queued = undefined;
      if (this.hasEnded || this.away > 0) this.history.leave(this);
    });
    await this.queued;
  }

  /** Runs `wait` without the history, and takes that again. */
  async aside<T>(awaited: Awaited, wait: () => Promise<T>): Promise<T> {
    this.history.leave(this);
    this.away += 1;
    try {
      return await this.showing(awaited, wait);
    } finally {
      this.away -= 1;
      if (this.away === 0) await this.enter();
    }
  }

  /** Pauses while a task of higher priority has or awaits the history. Undefined if the task goes on at once. */
  giveWay(): Promise<void> | undefined {
    if (this.history.holder !== this || !this.history.isAwaited) return this.queued;
    this.history.leave(this);
    return this.enter();
  }

  end(): void {
    this.hasEnded = true;
    this.history.leave(this);
  }

  async showing<T>(awaited: Awaited, wait: () => Promise<T>): Promise<T> {
    this.waits.push(awaited);
    try {
      return await wait();
    } finally {
      this.waits.splice(this.waits.indexOf(awaited), 1);
    }
  }
}
