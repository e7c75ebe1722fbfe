/** The mistakes that would let long calls wait for each other. */
import type { Plant } from "./plants.js";

export const SCHEDULER_PLANTS: readonly Plant[] = [
  {
    name: "a large transaction keeps the history while it waits for a barrier",
    file: "services/history/history.js",
    text: "return this.retirement.now(hashes, () => this.settle(signal), signal);",
    planted: `const { scheduler } = this.dependencies;
      const settle = (run) => this.barrier.settle(() => run.compact(), 30_000, signal);
      return this.maintain("packing", signal, (run) => scheduler.start("tree job", () => this.retirement.now(hashes, () => settle(run), signal)));`,
    suite: "meetings",
    says: /calls wait without progress/,
  },
  {
    name: "a task keeps the history while it waits for a task that it has started",
    file: "services/scheduler/task.js",
    text: "async aside(awaited, wait) {\n        this.history.leave(this);",
    planted: "async aside(awaited, wait) {",
    suite: "meetings",
    says: /keep others waiting meanwhile|calls wait without progress/,
  },
];
