import type { Items } from "../model/async/sequences.js";
import { waveOf } from "./run/waves.js";
import type { RestoreStep } from "./step.js";
import { BULK, type IndexedStep } from "./transactions.js";

const WORD_BITS = 30;

const groupOf = (step: RestoreStep) => (step.group === undefined ? waveOf(step) : `transaction ${step.group}`);

/**
 * The unfinished steps of a plan, in order. Keeps one bit per step in memory, and rereads the plan on each iteration.
 */
export class OpenSteps implements AsyncIterable<IndexedStep> {
  private readonly done: number[] = [];

  constructor(private readonly steps: Items<RestoreStep>) {}

  has(position: number): boolean {
    return ((this.done[Math.floor(position / WORD_BITS)] ?? 0) & (1 << (position % WORD_BITS))) === 0;
  }

  delete(position: number): void {
    const word = Math.floor(position / WORD_BITS);
    this.done[word] = (this.done[word] ?? 0) | (1 << (position % WORD_BITS));
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<IndexedStep> {
    let position = -1;
    for await (const step of this.steps) if (this.has(++position)) yield [position, step];
  }

  async first(count: number): Promise<IndexedStep[]> {
    const found: IndexedStep[] = [];
    for await (const each of this) if (found.push(each) === count) break;
    return found;
  }

  /**
   * Yields the unfinished steps, one transaction at a time. Steps outside transactions are grouped by wave (a set of
   * steps that may run concurrently), at most `BULK.steps` at a time.
   */
  async *groups(): AsyncGenerator<IndexedStep[]> {
    const group: IndexedStep[] = [];
    for await (const each of this) {
      if (group[0] && (group.length === BULK.steps || groupOf(group[0][1]) !== groupOf(each[1]))) yield group.splice(0);
      group.push(each);
    }
    if (group.length > 0) yield group;
  }
}
