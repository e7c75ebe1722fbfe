interface Cancellable {
  cancel(): void;
}

const registry = new FinalizationRegistry<Cancellable>((work) => work.cancel());

/**
 * Cancels `work` when the garbage collector takes this guard before it is disposed of. A generator that the program
 * drops runs no `finally`, so its call would stay open. `work` must not refer to the guard or to its owner.
 */
export class DropGuard implements Disposable {
  constructor(work: Cancellable) {
    registry.register(this, work, this);
  }

  [Symbol.dispose](): void {
    registry.unregister(this);
  }
}
