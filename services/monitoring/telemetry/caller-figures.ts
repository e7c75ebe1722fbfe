/** How many callers are stored for each of the two rankings. More would make a report's pages grow with the callers. */
const STORED_MAX = 20;
/** How many callers are kept in memory. Beyond that, the smaller half is dropped. */
const KEPT_MAX = 2_000;

export interface CallerFigure {
  /** An estimate of the replica's time in microseconds (admission/work.ts). */
  work: number;
  /** The refused calls, by reason. */
  readonly refusals: Record<string, number>;
}

export type NamedCaller = readonly [caller: string, figure: CallerFigure];

export const refusalsOf = ({ refusals }: CallerFigure): number =>
  Object.values(refusals).reduce((sum, count) => sum + count, 0);

/** The work and the refusals of each caller. They are only for the report: a metric would have a series for each. */
export class CallerFigures {
  private byName = new Map<string, CallerFigure>();

  charge(caller: string, work: number): void {
    this.of(caller).work += work;
  }

  refuse(caller: string, reason: string, count = 1): void {
    const { refusals } = this.of(caller);
    refusals[reason] = (refusals[reason] ?? 0) + count;
  }

  merge(stored: readonly NamedCaller[]): void {
    for (const [caller, { work, refusals }] of stored) {
      this.charge(caller, work);
      for (const [reason, count] of Object.entries(refusals)) this.refuse(caller, reason, count);
    }
  }

  busiest(count: number): NamedCaller[] {
    return this.ranked(({ work }) => work, count);
  }

  mostRefused(count: number): NamedCaller[] {
    return this.ranked(refusalsOf, count);
  }

  toJSON(): NamedCaller[] {
    return structuredClone([...this.leaders(STORED_MAX)]);
  }

  private leaders(count: number): Map<string, CallerFigure> {
    return new Map([...this.busiest(count), ...this.mostRefused(count)]);
  }

  private ranked(amountOf: (figure: CallerFigure) => number, count: number): NamedCaller[] {
    return [...this.byName]
      .map((named) => ({ named, amount: amountOf(named[1]) }))
      .filter(({ amount }) => amount > 0)
      .sort((left, right) => right.amount - left.amount)
      .slice(0, count)
      .map(({ named }) => named);
  }

  private of(caller: string): CallerFigure {
    const known = this.byName.get(caller);
    if (known) return known;
    if (this.byName.size >= KEPT_MAX) this.byName = this.leaders(KEPT_MAX / 4);
    const figure = { work: 0, refusals: {} };
    this.byName.set(caller, figure);
    return figure;
  }
}
