/** Tells a handler that its call has ended early. The signal is made on demand, since few calls need one. */
export class Ended {
  private controller: AbortController | undefined;
  /** Set when the call has ended early. */
  reason: unknown;

  get signal(): AbortSignal {
    if (!this.controller) {
      this.controller = new AbortController();
      if (this.reason !== undefined) this.controller.abort(this.reason);
    }
    return this.controller.signal;
  }

  abort(reason: unknown): void {
    this.reason ??= reason;
    this.controller?.abort(this.reason);
  }
}
