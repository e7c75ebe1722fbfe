/**
 * Lets a part call one that is built after it, because that one needs the first. The references of the field show who
 * listens. Where no such circle exists, the listener is an argument of the constructor instead.
 */
export class Emitter<Args extends unknown[] = [], Answer = void> {
  private readonly listeners: ((...args: Args) => Answer)[] = [];

  subscribe(listener: (...args: Args) => Answer): void {
    this.listeners.push(listener);
  }

  /** Calls the listeners at once and in their order, and returns their answers. */
  emit(...args: Args): Answer[] {
    return this.listeners.map((listener) => listener(...args));
  }
}
