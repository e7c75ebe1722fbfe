import { abandoning } from "../model/abandoning.js";

/** Lets one piece of maintenance at a time work in this replica, in the order of arrival. */
export class Turns {
  /** How many have the turn or wait for it. */
  size = 0;
  private last: Promise<unknown> = Promise.resolve();

  /** Runs `work` after all earlier work. An abort ends the wait for that at once. */
  async run<T>(signal: AbortSignal | undefined, work: (aside: Aside) => Promise<T>): Promise<T> {
    let leave = await this.enter(signal);
    const aside: Aside = async (wait) => {
      leave();
      const result = await wait();
      leave = await this.enter(signal);
      return result;
    };
    try {
      return await work(aside);
    } finally {
      leave();
    }
  }

  private async enter(signal: AbortSignal | undefined): Promise<() => void> {
    const earlier = this.last;
    const left = Promise.withResolvers<void>();
    this.size += 1;
    void left.promise.then(() => (this.size -= 1));
    this.last = Promise.all([earlier, left.promise]).then(() => undefined);
    try {
      await (signal ? abandoning(earlier, signal) : earlier);
      return left.resolve;
    } catch (error) {
      left.resolve();
      throw error;
    }
  }
}

/** Gives the turn up during `wait`, and takes it again after a success. After a failure the work must end. */
export type Aside = <T>(wait: () => Promise<T>) => Promise<T>;
