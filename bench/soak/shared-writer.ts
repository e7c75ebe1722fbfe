import { isReason, type Revision, type SafefileClient, SafefileError } from "@safefile/client";
import { contentOf } from "../../test/crash/content.js";
import type { Rng } from "../../test/locks/leases/rng.js";
import type { AnswerLog } from "./answer-log.js";
import type { Answer, Caller, Options } from "./caller.js";
import { piecesIn, sha256Of } from "./content.js";
import type { Meter } from "./meter.js";
import { describe, type Reported, reportedBy } from "./reported.js";
import { SharedPath } from "./shared-path.js";
import { Violation } from "./violation.js";

const COUNTERS = 4;
const GUARDED = 3;
const COUNTER_BYTES = 1_024;
/**
 * How long a log is used before a new one is started. It must stay short, because some appends write all of it again.
 */
const LOG_MS = 20_000;
const LOG_PIECE_BYTES = 256;
const LOCK_TTL_MS = 10_000;
const LOCK_WAIT_MS = 20_000;
const GUARDED_WRITES_MAX = 4;

/** What a read of a shared path has found. */
interface ReadResult {
  readonly value: number;
  /** The fencing token of the write. 0 without a lock. */
  readonly token: number;
  readonly id: string;
}

/** The shared paths that one process knows. */
export type SharedPaths = Map<string, SharedPath>;

/**
 * Changes paths that all workers share. Each kind of change follows a rule that a lost or repeated change would break.
 */
export class SharedWriter {
  private changes = 0;

  constructor(
    private readonly worker: string,
    private readonly shared: SharedPaths,
    private readonly caller: Caller,
    private readonly rng: Rng,
    private readonly meter: Meter,
    private readonly book: AnswerLog,
  ) {}

  /** Reads a value and writes the next one, unless another worker was faster (I3). */
  async count(): Promise<void> {
    const shared = this.at(`shared/counter-${this.rng.below(COUNTERS)}`);
    const { value } = await this.look(shared);
    await this.write("count", shared, value, 0, { ifRevision: value });
  }

  /** Appends a piece to a log. All pieces have the same size, so the offset tells how many came before (I5). */
  async log(): Promise<void> {
    const shared = this.at(`shared/log-${Math.floor(Date.now() / LOG_MS)}`);
    const id = this.nextId();
    const answer = await this.caller.change(id, "write", async (client, options) => {
      const { result, offset } = await client.append(shared.path, contentOf(id, LOG_PIECE_BYTES), {
        ...options,
        inPlace: this.rng.chance(0.8),
      });
      return { revision: result.revision, offset, inPlace: result.inPlace };
    });
    const kind = answer.outcome === "COMMITTED" && answer.result.inPlace ? "log in place" : "log";
    const reported = this.answered(kind, shared, id, answer, (result) => result.revision);
    if (!reported || answer.outcome !== "COMMITTED") return;
    const { offset } = answer.result;
    if (offset !== (reported.revision - 1) * LOG_PIECE_BYTES)
      throw Violation.at(
        shared.path,
        `${describe(reported)} appended at ${offset}`,
        "that is not behind all before it",
      );
    if (this.rng.chance(0.2)) await this.look(shared);
  }

  /** Writes several times under a lock. A read in between must show the worker's own last write. */
  async guard(): Promise<void> {
    const shared = this.at(`shared/guarded-${this.rng.below(GUARDED)}`);
    // The lock is renewed through its own connection, to any replica.
    using client = this.caller.connect();
    const hold = () =>
      client.locks.hold(shared.path, { ttlMs: LOCK_TTL_MS, lockWaitMs: LOCK_WAIT_MS, owner: this.worker });
    const taken = await this.caller.read(hold, "lock").catch(refusedLock);
    this.meter.ended("lock", taken instanceof SafefileError ? "NOT_COMMITTED" : "held");
    if (taken instanceof SafefileError) return;
    await using held = taken;
    const token = Number(held.fencingToken);
    const before = await this.look(shared);
    if (before.token >= token)
      throw Violation.at(shared.path, `written under token ${before.token}`, `token ${token} was given out later`);
    let { value } = before;
    for (let left = 1 + this.rng.below(GUARDED_WRITES_MAX); left > 0 && !held.signal.aborted; left--) {
      const reported = await this.write("guarded write", shared, value, token, { lockId: held.lockId });
      if (!reported) return;
      value += 1;
      const seen = await this.look(shared);
      if (seen.value !== value || seen.id !== reported.id)
        if (seen.token <= token)
          // The lock may have ended. Then the value may be from the next holder, with a higher token.
          throw Violation.at(
            shared.path,
            `${describe(reported)} under token ${token}`,
            `value ${seen.value} by ${seen.id}`,
          );
    }
  }

  private at(path: string): SharedPath {
    const shared = this.shared.get(path) ?? new SharedPath(path);
    this.shared.set(path, shared);
    return shared;
  }

  private nextId(): string {
    this.changes += 1;
    return `${this.worker}.s${this.changes}`;
  }

  /** Writes the value after `value`. Returns undefined if the write was not acknowledged. */
  private async write(
    operation: string,
    shared: SharedPath,
    value: number,
    token: number,
    how: { ifRevision?: number; lockId?: string },
  ): Promise<Reported | undefined> {
    const id = this.nextId();
    const bytes = contentOf(`${value + 1}:${token}:${id}`, COUNTER_BYTES);
    const call = async (client: SafefileClient, options: Options) => {
      const labels = { ...options.labels, value: `${value + 1}`, token: `${token}` };
      return (await client.write(shared.path, bytes, { ...options, ...how, labels })).revision;
    };
    const answer = await this.caller.change(id, "write", call);
    const reported = this.answered(operation, shared, id, answer, (revision) => revision);
    if (reported && (reported.revision !== value + 1 || reported.sha256 !== sha256Of(bytes)))
      throw Violation.at(shared.path, `revision ${value} before ${id}, SHA-256 ${sha256Of(bytes)}`, describe(reported));
    return reported;
  }

  private answered<T>(
    operation: string,
    shared: SharedPath,
    id: string,
    answer: Answer<T>,
    revisionIn: (result: T) => Revision | undefined,
  ): Reported | undefined {
    this.meter.ended(operation, answer.outcome);
    const revision = answer.outcome === "COMMITTED" ? revisionIn(answer.result) : undefined;
    if (answer.outcome !== "COMMITTED" || !revision) {
      const { outcome, reason } = { reason: "", ...answer };
      this.book.note(shared.path, `${outcome} ${reason} ${id}`);
      if (outcome === "UNKNOWN") shared.open.push(id);
      return undefined;
    }
    const reported = reportedBy(revision);
    this.book.note(shared.path, `COMMITTED ${describe(reported)}`);
    if (reported.id !== id) throw Violation.at(shared.path, `${id} was asked for`, describe(reported));
    shared.enter(reported);
    this.meter.wrote(operation.startsWith("log") ? LOG_PIECE_BYTES : COUNTER_BYTES);
    return reported;
  }

  /**
   * Reads the path. The content must be complete, match its revision, and not be older than what this process has seen.
   */
  private async look(shared: SharedPath): Promise<ReadResult> {
    const { path, seen } = shared;
    const found = await this.caller
      .read((client) => client.read(path))
      .catch((error: unknown) => {
        if (isReason(error, "PATH_NOT_FOUND")) return undefined;
        throw error;
      });
    this.meter.ended("read", "answered");
    const names = found ? piecesIn(path, found.bytes) : [];
    const isLog = path.includes("/log-");
    const [value, token, id] = isLog ? [names.length, 0, ""] : (names.at(-1) ?? "0:0:").split(":");
    const look = { value: Number(value), token: Number(token), id: id ?? "" };
    if (new Set(names).size < names.length)
      throw Violation.at(path, "each piece was appended once (I5)", names.join(" "));
    const revision = Number(found?.file.revision ?? 0);
    // The revision is 0 if the file was replaced during the read and the service could not tell which revision it was.
    if (revision > 0 && revision !== look.value)
      throw Violation.at(
        path,
        `revision n holds the value n`,
        `revision ${revision} holds ${look.value} by ${look.id}`,
      );
    if (look.value < seen)
      throw Violation.at(path, `the value ${seen}`, `the value ${look.value} by ${look.id}, read later`);
    shared.seen = Math.max(shared.seen, look.value);
    return look;
  }
}

/** A lock may be refused when too many callers want it, or when the lock servers cannot tell who holds it. */
function refusedLock(error: unknown): SafefileError {
  const refused = ["LOCK_TIMEOUT", "LOCK_LOST", "LOCK_UNAVAILABLE", "LOCK_FENCED", "LIMIT_EXCEEDED"] as const;
  if (refused.some((reason) => isReason(error, reason))) return error as SafefileError;
  throw error;
}
