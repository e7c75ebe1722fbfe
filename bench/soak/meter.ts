import { Latencies, type PackedLatencies } from "./latencies.js";

export const KINDS = ["write", "read", "upload", "lock"] as const;
/**
 * Latencies are measured separately by kind, because an upload or a wait for a lock says nothing about a small write.
 */
export type Kind = (typeof KINDS)[number];

/** What one process has measured in one interval. */
export interface Reading {
  readonly latencies: ReadonlyMap<Kind, PackedLatencies>;
  /** How often each operation had each outcome, with keys such as "append, COMMITTED". */
  readonly outcomes: ReadonlyMap<string, number>;
  /** How often callers got each error, by reason. */
  readonly errors: ReadonlyMap<string, number>;
  /** The contents that committed changes have brought. */
  readonly writtenBytes: number;
}

/** Counts the calls of the workers in one process. */
export class Meter {
  private latencies = new Map<Kind, Latencies>();
  private outcomes = new Map<string, number>();
  private errors = new Map<string, number>();
  private writtenBytes = 0;

  took(kind: Kind, ms: number): void {
    const seen = this.latencies.get(kind) ?? new Latencies();
    this.latencies.set(kind, seen);
    seen.add(ms);
  }

  ended(operation: string, outcome: string): void {
    increment(this.outcomes, `${operation}, ${outcome}`);
  }

  wrote(sizeBytes: number): void {
    this.writtenBytes += sizeBytes;
  }

  failed(reason: string): void {
    increment(this.errors, reason);
  }

  /** Returns everything counted since the last time. */
  take(): Reading {
    const { outcomes, errors, writtenBytes } = this;
    const latencies = new Map([...this.latencies].map(([kind, seen]) => [kind, seen.packed()]));
    this.latencies = new Map();
    this.outcomes = new Map();
    this.errors = new Map();
    this.writtenBytes = 0;
    return { latencies, outcomes, errors, writtenBytes };
  }
}

export function increment(counts: Map<string, number>, key: string, by = 1): void {
  counts.set(key, (counts.get(key) ?? 0) + by);
}
