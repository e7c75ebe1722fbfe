/** The lock state of one file name: the readers in flight (`uses`), the open files, and the writer (`change`). */
interface Gate {
  readonly uses: Set<Promise<unknown>>;
  /** For each open file, the function that closes it. */
  readonly open: Set<() => Promise<void>>;
  change: Promise<unknown> | undefined;
}

/** A readers-writer lock for each name, whose writer also closes the files that readers have left open. */
export class NameGates {
  private readonly gates = new Map<string, Gate>();

  /** Runs `call` under the shared lock of `name`. */
  async use<T>(name: string, call: () => Promise<T>): Promise<T> {
    while (this.gates.get(name)?.change) await Promise.allSettled([this.gateOf(name).change]);
    const { uses } = this.gateOf(name);
    const use = call();
    uses.add(use);
    try {
      return await use;
    } finally {
      uses.delete(use);
      this.tidy(name);
    }
  }

  /** Registers an open file. Call it within `use`. The returned function unregisters the file. */
  hold(name: string, close: () => Promise<void>): () => void {
    const { open } = this.gateOf(name);
    open.add(close);
    return () => {
      open.delete(close);
      this.tidy(name);
    };
  }

  /** Runs `call` under the exclusive lock of `name`, after closing all files that are registered for it. */
  async change(name: string, call: () => Promise<void>): Promise<void> {
    while (this.gates.get(name)?.change) await Promise.allSettled([this.gateOf(name).change]);
    const gate = this.gateOf(name);
    gate.change = Promise.allSettled(gate.uses)
      .then(() => Promise.all([...gate.open].map((close) => close())))
      .then(call);
    try {
      await gate.change;
    } finally {
      gate.change = undefined;
      this.tidy(name);
    }
  }

  private gateOf(name: string): Gate {
    const gate = this.gates.get(name) ?? { uses: new Set(), open: new Set(), change: undefined };
    this.gates.set(name, gate);
    return gate;
  }

  private tidy(name: string): void {
    const gate = this.gates.get(name);
    if (gate && !gate.change && gate.uses.size + gate.open.size === 0) this.gates.delete(name);
  }
}
