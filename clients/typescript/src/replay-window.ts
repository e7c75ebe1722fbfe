import { deferred } from "./deferred.js";
import { pause } from "./signals.js";

/** How many unconfirmed bytes of a one-shot source are kept. */
export const REPLAY_BYTES = 16 * 1024 * 1024;
/** The pause between two probes. It doubles while they confirm nothing. */
const PROBE_PAUSE_MS_MIN = 5;
const PROBE_PAUSE_MS_MAX = 250;
/** How long a full window waits for a confirmation. Then it forgets its oldest bytes all the same. */
const STALL_MS_MAX = 10_000;
/** The interval of the empty chunks that keep the stream alive meanwhile. */
const PULSE_MS = 1_000;

/** Asks how many bytes the service has flushed. Undefined when this replica will not say. */
export type Probe = (signal: AbortSignal) => Promise<number | undefined>;

/**
 * Keeps the bytes of a source that can be read only once until the service has flushed them, so that its upload can go
 * on at another replica. Each byte that was read is either before `startOffset`, or kept, or in the pending read.
 */
export class ReplayWindow implements Disposable {
  /** The offset of the first kept byte. */
  startOffset = 0;
  /** How many chunks the source has given. */
  reads = 0;
  readonly #kept: Uint8Array[] = [];
  #keptBytes = 0;
  /** The read that no attempt has taken yet. It outlasts the attempt that began it. */
  #pending: Promise<IteratorResult<Uint8Array>> | undefined;
  #attempt = new AbortController();
  #isProbing = false;
  /** False when a full window would wait in vain. */
  #isConfirming = true;
  #wake = (): void => undefined;

  constructor(
    private readonly source: AsyncGenerator<Uint8Array>,
    private readonly probe: Probe,
  ) {}

  /** The chunks from `startOffset` on, for a new attempt. Those of the attempt before end. */
  replay(): AsyncGenerator<Uint8Array> {
    this.interrupt();
    this.#attempt = new AbortController();
    this.#isProbing = false;
    this.#isConfirming = true;
    return this.#chunks([...this.#kept], this.#attempt.signal);
  }

  /** Stops reading, probing and forgetting until the next `replay`. */
  interrupt(): void {
    this.#attempt.abort();
    this.#wake();
  }

  [Symbol.dispose](): void {
    this.interrupt();
    // Not awaited, so that a source that hangs cannot delay the answer.
    this.source.return(undefined).catch(() => undefined);
  }

  async *#chunks(again: Uint8Array[], signal: AbortSignal): AsyncGenerator<Uint8Array> {
    yield* again.splice(0);
    while (!signal.aborted) {
      if (!this.#isProbing && this.#keptBytes > REPLAY_BYTES / 2) void this.#confirm(signal);
      if (this.#keptBytes >= REPLAY_BYTES) yield* this.#makeRoom(signal);
      if (signal.aborted) return;
      this.#pending ??= this.source.next();
      const { done, value } = await this.#pending;
      if (done || signal.aborted) return;
      this.#pending = undefined;
      this.reads += 1;
      // Copied, because the source may reuse its buffer.
      if (value.length > 0) this.#kept.push(Buffer.from(value));
      this.#keptBytes += value.length;
      yield value;
    }
  }

  async *#makeRoom(signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const isFull = () => !signal.aborted && this.#keptBytes >= REPLAY_BYTES;
    for (let waitedMs = 0; isFull() && this.#isConfirming && waitedMs < STALL_MS_MAX; waitedMs += PULSE_MS) {
      const woken = deferred<void>();
      this.#wake = woken.resolve;
      const timer = setTimeout(woken.resolve, PULSE_MS);
      await woken.promise;
      clearTimeout(timer);
      if (isFull()) yield new Uint8Array();
    }
    while (isFull()) {
      this.#isConfirming = false;
      this.#forgetOldest();
    }
  }

  /** Probes until at most half of the window is kept. After a refusal, this attempt probes no more. */
  async #confirm(signal: AbortSignal): Promise<void> {
    this.#isProbing = true;
    for (let pauseMs = PROBE_PAUSE_MS_MIN; this.#keptBytes > REPLAY_BYTES / 2; ) {
      const durableOffset = await this.probe(signal);
      if (signal.aborted) return;
      if (durableOffset === undefined) {
        this.#isConfirming = false;
        return this.#wake();
      }
      pauseMs = Math.min(PROBE_PAUSE_MS_MAX, 2 * pauseMs);
      while (this.#kept[0] && this.startOffset + this.#kept[0].length <= durableOffset) {
        this.#forgetOldest();
        this.#isConfirming = true;
        pauseMs = PROBE_PAUSE_MS_MIN;
        this.#wake();
      }
      await pause(pauseMs, signal);
      if (signal.aborted) return;
    }
    this.#isProbing = false;
  }

  #forgetOldest(): void {
    const { length } = this.#kept.shift()!;
    this.startOffset += length;
    this.#keptBytes -= length;
  }
}
