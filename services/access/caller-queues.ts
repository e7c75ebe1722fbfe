import { abandoning } from "../model/waiting.js";
import type { Permit } from "./shares.js";

/**
 * Lets each identity run `width` pieces of work at once. The rest waits here, and not in a queue that all callers share.
 * The limit of calls under way bounds the waiters. As with shares, callers without a name have no limit.
 */
export class CallerQueues {
  /** By identity, in the order of arrival. The first `width` are running. */
  private readonly queues = new Map<string, (() => void)[]>();

  constructor(private readonly width: number) {}

  /** An abort ends the wait for the turn. */
  async run<T>({ identity }: Permit, signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    if (!identity) return await work();
    const queue = this.queues.get(identity) ?? [];
    this.queues.set(identity, queue);
    const { promise: admitted, resolve: admit } = Promise.withResolvers<void>();
    try {
      if (queue.push(admit) > this.width) await abandoning(admitted, signal);
      return await work();
    } finally {
      queue.splice(queue.indexOf(admit), 1);
      queue[this.width - 1]?.();
      if (queue.length === 0) this.queues.delete(identity);
    }
  }
}
