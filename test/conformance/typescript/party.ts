import type { HeldLock, SafefileClient, State, WatchFilesResponse } from "@safefile/client";

/** A client, with the watches and locks that it has opened. */
export class Party {
  readonly watches = new Map<string, Watching>();
  readonly held = new Map<string, HeldLock>();
  readonly follows = new Map<string, AsyncGenerator<State>>();
  readonly leads = new Map<string, AbortController>();
  readonly troubles = new Map<string, string[]>();

  constructor(readonly client: SafefileClient) {}

  end(): void {
    this.client.close();
  }
}

/** A watch that continues while other commands run. */
export class Watching {
  readonly #stop = new AbortController();
  readonly begun: Promise<void>;
  #events: WatchFilesResponse[] = [];
  #failure: unknown;
  #wake: () => void = () => undefined;

  constructor(open: (signal: AbortSignal) => AsyncIterable<WatchFilesResponse>) {
    let resolve!: () => void;
    let reject!: (reason: unknown) => void;
    this.begun = new Promise<void>((resolved, rejected) => {
      resolve = resolved;
      reject = rejected;
    });
    const read = async () => {
      for await (const event of open(this.#stop.signal)) {
        this.#events.push(event);
        resolve();
        this.#wake();
      }
    };
    read().catch((error: unknown) => {
      this.#failure = error;
      reject(error);
      this.#wake();
    });
  }

  /** Returns all events since the last call, once there are `changes` changes among them. */
  async next(changes: number): Promise<readonly WatchFilesResponse[]> {
    while (this.#events.filter(({ event }) => event.case === "change").length < changes) {
      if (this.#failure !== undefined) throw this.#failure;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const events = this.#events;
    this.#events = [];
    return events;
  }

  stop(): void {
    this.#stop.abort();
  }
}
