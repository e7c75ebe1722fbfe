import { setTimeout as sleep } from "node:timers/promises";
import { status as Code } from "@grpc/grpc-js";
import { type ChangeOptions, type ClientOptions, SafefileClient, SafefileError } from "@safefile/client";
import type { Rng } from "../../test/locks/leases/rng.js";
import type { Kind, Meter } from "./meter.js";
import { Violation } from "./violation.js";

const RECEIVE_BYTES = 4 * 1024 * 1024;
/**
 * Makes the settings of each client different. Otherwise the clients of one process would share a connection, and all
 * would stay with a replica that was not killed yet. But the callers stand for many separate programs.
 */
let connections = 0;

/** Connects to a random replica, and to the next ones when that one is gone. */
export function connectToAny(addresses: readonly string[], rng: Rng, options: ClientOptions): SafefileClient {
  const first = rng.below(addresses.length);
  const inTurn = [...addresses.slice(first), ...addresses.slice(0, first)];
  connections += 1;
  const windows = { receiveBytes: RECEIVE_BYTES + connections };
  return new SafefileClient({ ...options, address: `ipv4:${inTurn.join(",")}`, windows });
}

/** What every attempt of a change carries. */
export type Options = Required<Pick<ChangeOptions, "requestId" | "labels">>;

export type Answer<T> =
  | { readonly outcome: "COMMITTED"; readonly result: T }
  | { readonly outcome: "NOT_COMMITTED" | "UNKNOWN"; readonly reason: string };

/**
 * After this many calls, a caller connects to a random replica. Otherwise all would end up at the one that is never
 * killed.
 */
const CALLS_A_CLIENT = 100;
/** The share of clients that fail at the first error instead of retrying by themselves. */
const HASTY_ODDS = 0.5;
/** The share of failures after which a caller does not try again, and so leaves the outcome open. */
const LEAVE_ODDS = 0.4;
/** The share of acknowledged changes that are requested a second time. */
const DOUBLE_ODDS = 0.03;
const AGAIN_MS_MAX = 100;
/** The service as a whole is never down, so every answer must come within this time, including retries. */
const ANSWER_MS_MAX = 60_000;
/** These errors mean a fault of the service, so each of them ends the run. */
const FAULTS = new Set(["INTERNAL", "REQUEST_ID_REUSED", "REVISION_CORRUPT", "CHECKSUM_MISMATCH", "NOT_IMPLEMENTED"]);

/** Errors that depend on the state of the file. */
export const ABOUT_THE_FILE: ReadonlySet<string> = new Set([
  "PATH_NOT_FOUND",
  "ALREADY_EXISTS",
  "PRECONDITION_FAILED",
  "PATH_INVALID",
  "ARGUMENT_INVALID",
]);

/** Calls the service through one replica after the other, and repeats a call when the error allows it. */
export class Caller {
  private client: SafefileClient;
  private calls = 0;

  constructor(
    private readonly addresses: readonly string[],
    private readonly rng: Rng,
    private readonly meter: Meter,
    private readonly credentials: ClientOptions,
  ) {
    this.client = this.connect();
  }

  close(): void {
    this.client.close();
  }

  /** Repeats a read until there is an answer. Throws an error that is about the file. */
  async read<T>(call: (client: SafefileClient) => Promise<T>, kind: Kind = "read"): Promise<T> {
    const startMs = performance.now();
    try {
      for (;;) {
        try {
          return await call(this.next());
        } catch (error) {
          const failure = this.judged(error);
          if (failure.reason !== undefined && failure.code !== Code.UNAVAILABLE) throw failure;
          await this.again(failure, startMs);
        }
      }
    } finally {
      this.meter.took(kind, performance.now() - startMs);
    }
  }

  /**
   * Requests a change, and repeats it with the same request id until its outcome is known. Now and then it leaves the
   * outcome open. Only an answer of the service itself can tell the outcome of an earlier attempt.
   */
  async change<T>(
    id: string,
    kind: Kind,
    call: (client: SafefileClient, options: Options) => Promise<T>,
  ): Promise<Answer<T>> {
    const startMs = performance.now();
    let isOpen = false;
    let mayStillRun = false;
    try {
      for (;;) {
        try {
          const options = { requestId: id, labels: { id } };
          const result = await call(this.next(), options);
          const isAskedAgain = this.rng.chance(DOUBLE_ODDS);
          return { outcome: "COMMITTED", result: isAskedAgain ? await this.double(id, result, call, options) : result };
        } catch (error) {
          const failure = this.judged(error);
          const { code, outcome } = failure;
          const reason = failure.reason ?? failure.status;
          if (outcome === undefined) throw Violation.at(id, "every failed change says its outcome", `${failure}`);
          isOpen ||= outcome !== "NOT_COMMITTED";
          // A slow replica continues with the change. A killed one does not.
          mayStillRun ||= isOpen && code === Code.DEADLINE_EXCEEDED;
          const isAnswer = failure.reason !== undefined && code !== Code.UNAVAILABLE;
          if (outcome === "NOT_COMMITTED" && isAnswer)
            return { outcome: mayStillRun ? "UNKNOWN" : "NOT_COMMITTED", reason };
          if (this.rng.chance(LEAVE_ODDS)) return { outcome: isOpen ? "UNKNOWN" : "NOT_COMMITTED", reason };
          await this.again(failure, startMs);
        }
      }
    } finally {
      this.meter.took(kind, performance.now() - startMs);
    }
  }

  /** Requests a committed change again. The service must return the first outcome and make no other revision (I5). */
  private async double<T>(
    id: string,
    first: T,
    call: (client: SafefileClient, options: Options) => Promise<T>,
    options: Options,
  ): Promise<T> {
    try {
      return await call(this.next(), options);
    } catch (error) {
      const failure = this.judged(error);
      if (ABOUT_THE_FILE.has(failure.reason ?? ""))
        throw Violation.at(failure.metadata.path ?? "", `${id} is committed, and asked for again`, `${failure}`);
      // Other errors, for example that the file is locked now, are only about this attempt.
      return first;
    }
  }

  private next(): SafefileClient {
    this.calls += 1;
    if (this.calls % CALLS_A_CLIENT === 0) this.reconnect();
    return this.client;
  }

  private reconnect(): void {
    this.client.close();
    this.client = this.connect();
  }

  connect(): SafefileClient {
    const retry = this.rng.chance(HASTY_ODDS) ? { attemptsMax: 1 } : {};
    return connectToAny(this.addresses, this.rng, { ...this.credentials, retry });
  }

  private judged(error: unknown): SafefileError {
    if (!(error instanceof SafefileError)) throw error;
    this.meter.failed(error.reason ?? error.status);
    if (FAULTS.has(error.reason ?? "") || error.code === Code.DATA_LOSS)
      throw Violation.at(error.metadata.path ?? "", "the service works", `${error.reason ?? error.status}: ${error}`);
    return error;
  }

  private async again(failure: SafefileError, startMs: number): Promise<void> {
    if (performance.now() - startMs > ANSWER_MS_MAX)
      throw Violation.at(failure.metadata.path ?? "", `an answer within ${ANSWER_MS_MAX} ms`, `${failure}`);
    await sleep(this.rng.below(AGAIN_MS_MAX));
    this.reconnect();
  }
}
