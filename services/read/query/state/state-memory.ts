/** The memory of one read, drawn from the budget. */
export interface Reservation extends Disposable {
  /** Sets how much it holds, and waits for that. Throws LIMIT_EXCEEDED. */
  resize(sizeBytes: number): Promise<void>;
}

/** The memory of a shared read. One of its callers pays, and it is freed when the last one has sent its answer. */
export class StateMemory implements Disposable {
  /** Whether the payer was refused. The refusal names that identity, and concerns no other. */
  wasRefused = false;
  private holders = 1;

  constructor(private readonly reservation: Reservation) {}

  async reserve(sizeBytes: number): Promise<void> {
    try {
      await this.reservation.resize(sizeBytes);
    } catch (error) {
      this.wasRefused = true;
      throw error;
    }
  }

  /** Adds a holder, which must dispose of the result once. */
  hold(): Disposable {
    this.holders += 1;
    return this;
  }

  [Symbol.dispose](): void {
    if (--this.holders === 0) this.reservation[Symbol.dispose]();
  }
}
