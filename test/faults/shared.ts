import { getEnvironmentData, isMainThread, setEnvironmentData } from "node:worker_threads";
import type { Call, Fault } from "./fault.js";

const KEY = "safefile-test-injector";
const TEXT_BYTES = 4 * 1024 * 1024;
/**
 * Indexes of the shared numbers: which fault is armed (0 for none), how many calls and hits there were, how many bytes
 * the texts have, and how many threads are deciding on a call.
 */
const FAULT = 0;
const CALLS = 1;
const HITS = 2;
const FAULT_BYTES = 3;
const TEXTS_BYTES = 4;
const DECIDING = 5;
const NUMBERS = 6;
const FAULT_BYTES_MAX = 4096;

/** The memory in which all threads of a process see its fault. */
export class Shared {
  private readonly numbers: Int32Array;
  private readonly faultText: Uint8Array;
  /** One line of JSON for each call. */
  private readonly texts: Uint8Array;
  private faults = 0;
  private known: { readonly number: number; readonly fault: Fault } | undefined;

  private constructor(memory: SharedArrayBuffer) {
    this.numbers = new Int32Array(memory, 0, NUMBERS);
    this.faultText = new Uint8Array(memory, 64, FAULT_BYTES_MAX);
    this.texts = new Uint8Array(memory, 64 + FAULT_BYTES_MAX, TEXT_BYTES);
  }

  /** The main thread creates the memory, and the threads that it starts find it. */
  static ofProcess(): Shared {
    if (isMainThread) setEnvironmentData(KEY, new SharedArrayBuffer(64 + FAULT_BYTES_MAX + TEXT_BYTES));
    return new Shared(getEnvironmentData(KEY) as unknown as SharedArrayBuffer);
  }

  get fault(): Fault | undefined {
    const number = Atomics.load(this.numbers, FAULT);
    if (number === 0) return undefined;
    if (this.known?.number !== number)
      this.known = { number, fault: JSON.parse(textOf(this.faultText, this.numbers[FAULT_BYTES] ?? 0)) as Fault };
    return this.known.fault;
  }

  arm(fault: Fault): void {
    const text = Buffer.from(JSON.stringify(fault));
    this.faultText.set(text);
    for (const at of [CALLS, HITS, TEXTS_BYTES]) Atomics.store(this.numbers, at, 0);
    Atomics.store(this.numbers, FAULT_BYTES, text.length);
    this.faults += 1;
    Atomics.store(this.numbers, FAULT, this.faults);
  }

  /** Disarms the fault. Calls on which a thread had decided before are counted when this returns. */
  disarm(): void {
    Atomics.store(this.numbers, FAULT, 0);
    // Busy waiting, because another thread needs only some microseconds for its decision.
    while (Atomics.load(this.numbers, DECIDING) > 0);
  }

  /** Calls `decision` with the armed fault, if there is one. */
  decide<T>(decision: (fault: Fault) => T): T | undefined {
    Atomics.add(this.numbers, DECIDING, 1);
    try {
      const { fault } = this;
      return fault && decision(fault);
    } finally {
      Atomics.sub(this.numbers, DECIDING, 1);
    }
  }

  /** The number of the next call, from 1. */
  count(): number {
    return Atomics.add(this.numbers, CALLS, 1) + 1;
  }

  /** Calls of two threads may be recorded in another order than they were counted. */
  record(call: Call): void {
    const line = Buffer.from(`${JSON.stringify(call)}\n`);
    this.texts.set(line, Atomics.add(this.numbers, TEXTS_BYTES, line.length));
  }

  /** Whether the fault happens at this call: at the first suitable one, or at all from then on. */
  hit(isLasting: boolean): boolean {
    if (isLasting) Atomics.add(this.numbers, HITS, 1);
    return isLasting || Atomics.compareExchange(this.numbers, HITS, 0, 1) === 0;
  }

  get hits(): number {
    return Atomics.load(this.numbers, HITS);
  }

  get calls(): Call[] {
    const lines = textOf(this.texts, Atomics.load(this.numbers, TEXTS_BYTES)).split("\n");
    return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Call);
  }
}

/** A text in shared memory. It must be copied before it can be decoded. */
const textOf = (memory: Uint8Array, sizeBytes: number): string => Buffer.from(memory.slice(0, sizeBytes)).toString();
