/**
 * A typed event that breaks a construction cycle: a component can call another one that is built later and depends on
 * it. Where there is no such cycle, pass the listener to the constructor instead.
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
