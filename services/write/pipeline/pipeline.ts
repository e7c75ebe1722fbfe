import { OWN_WORK, permitOf, Shares } from "../../access/shares.js";
import { RequestIdReusedError, SafeOperationError } from "../../errors/index.js";
import { sameBytes } from "../../model/content.js";
import type { Operation } from "../../model/operation-request.js";
import type { Receipt, StageName, StageTiming } from "../../model/receipt.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { EarlierOutcome } from "../../storage/protocol/earlier-outcome.js";
import type { Base } from "./base.js";
import { Rider } from "./group.js";
import type { LockedOperation } from "./locked-operation.js";
import type { Plan } from "./plan.js";
import type { Prepared } from "./prepare.js";
import type { Staged } from "./staged.js";
import type { Verified } from "./verify.js";

/** The stages. Each takes the results of the stages before it, so that none of them can be left out. */
export interface Stages {
  validate(operation: Operation): Promise<Plan>;
  lock(plan: Plan): Promise<LockedOperation | Rider>;
  prepare(plan: Plan, locked: LockedOperation): Promise<Prepared>;
  backup(plan: Plan, locked: LockedOperation, prepared: Prepared): Promise<Base>;
  execute(plan: Plan, locked: LockedOperation, prepared: Prepared, base: Base): Promise<Staged>;
  verify(locked: LockedOperation, staged: Staged): Promise<Verified>;
  commit(plan: Plan, locked: LockedOperation, base: Base, verified: Verified): Promise<Receipt>;
  recover(plan: Plan, locked: LockedOperation, failure: unknown): Promise<Receipt>;
}

/**
 * The life of one operation. The order of the stages stands here alone: no stage knows the next one. A small write goes
 * to the volume in `prepare` and in `commit`; docs/internals/architecture.md follows it step by step.
 */
async function run(operation: Operation, on: Observed): Promise<Receipt> {
  const plan = await on.validate(operation);
  if (operation.validateOnly)
    return { operation: operation.id, requestId: operation.requestId, record: undefined, replayed: false };
  const turn = await on.lock(plan);
  if (turn instanceof Rider) return await on.ride(turn);
  await using locked = turn;
  return await (locked.group ? locked.group.carriedBy(change(plan, locked, on), locked) : change(plan, locked, on));
}

async function change(plan: Plan, locked: LockedOperation, on: Stages): Promise<Receipt> {
  try {
    const prepared = await on.prepare(plan, locked);
    const base = await on.backup(plan, locked, prepared);
    const staged = await on.execute(plan, locked, prepared, base);
    const verified = await on.verify(locked, staged);
    return await on.commit(plan, locked, base, verified);
  } catch (failure) {
    return await on.recover(plan, locked, failure);
  }
}

/** Wraps each stage from outside, for spans, metrics and incidents. */
export interface Observer {
  stage<T>(stage: StageName, operation: Operation, call: () => Promise<T>): Promise<T>;
}

export interface Finished {
  readonly receipt: Receipt;
  readonly timings: readonly StageTiming[];
}

/** Runs operations through the stages, a bounded number at a time. */
export class Pipeline {
  private operations = 0;
  private readonly paths: Shares<"operations">;
  private endedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly stages: Stages,
    private readonly observer: Observer,
    operationsMax: number,
  ) {
    this.paths = new Shares("operations", { operationsMax });
  }

  get size(): number {
    return this.operations;
  }

  /** Whether an operation runs, or has ended within the last `ms`. */
  wasUsedWithin(ms: number): boolean {
    return this.operations > 0 || performance.now() < this.endedMs + ms;
  }

  async run(operation: Operation): Promise<Finished> {
    // A large operation counts as half of the limit at most. So others can run beside it, and it can start beside them.
    const paths = Math.min(operation.intents.length + operation.checks.length, this.paths.share);
    // All restores together keep to a quarter of the limit, so they leave their callers' shares alone.
    using _place = this.paths.take(operation.isRestore ? OWN_WORK : permitOf(operation), paths);
    this.operations += 1;
    const observed = new Observed(operation, this.stages, this.observer);
    try {
      const receipt = await run(operation, observed).catch((error: unknown) => earlier(operation, error));
      return { receipt, timings: observed.timings };
    } finally {
      this.operations -= 1;
      this.endedMs = performance.now();
    }
  }
}

/** Wraps the stages for one operation: calls the observer, and measures how long each stage takes. */
class Observed implements Stages {
  readonly timings: StageTiming[] = [];

  constructor(
    private readonly operation: Operation,
    private readonly stages: Stages,
    private readonly observer: Observer,
  ) {}

  validate(operation: Operation): Promise<Plan> {
    return this.at("validate", () => this.stages.validate(operation).catch(untouched));
  }

  lock(plan: Plan): Promise<LockedOperation | Rider> {
    return this.at("lock", () => this.stages.lock(plan).catch(untouched));
  }

  /** To a rider, all stages of its carrier are its stage `commit`. */
  ride(rider: Rider): Promise<Receipt> {
    return this.at("commit", () => rider.receipt);
  }

  prepare(plan: Plan, locked: LockedOperation): Promise<Prepared> {
    return this.at("prepare", () => this.stages.prepare(plan, locked));
  }

  backup(plan: Plan, locked: LockedOperation, prepared: Prepared): Promise<Base> {
    return this.at("backup", () => this.stages.backup(plan, locked, prepared));
  }

  execute(plan: Plan, locked: LockedOperation, prepared: Prepared, base: Base): Promise<Staged> {
    return this.at("execute", () => this.stages.execute(plan, locked, prepared, base));
  }

  verify(locked: LockedOperation, staged: Staged): Promise<Verified> {
    return this.at("verify", () => this.stages.verify(locked, staged));
  }

  commit(plan: Plan, locked: LockedOperation, base: Base, verified: Verified): Promise<Receipt> {
    return this.at("commit", () => this.stages.commit(plan, locked, base, verified));
  }

  recover(plan: Plan, locked: LockedOperation, failure: unknown): Promise<Receipt> {
    return this.at("recover", () => this.stages.recover(plan, locked, failure));
  }

  private async at<Result>(stage: StageName, call: () => Promise<Result>): Promise<Result> {
    const startMs = performance.now();
    try {
      return await this.observer.stage(stage, this.operation, call);
    } catch (error) {
      if (error instanceof SafeOperationError) error.stage ??= stage;
      throw error;
    } finally {
      this.timings.push({ stage, durationMs: performance.now() - startMs });
    }
  }
}

/**
 * Answers a repeated request with the receipt of the operation that carried it out first (I5). Throws
 * REQUEST_ID_REUSED when that operation did something else, and any other `error` as it is.
 */
function earlier(operation: Operation, error: unknown): Receipt {
  if (!(error instanceof EarlierOutcome)) throw error;
  const { record } = error;
  if (!sameBytes(record.requestSha256, operation.requestSha256))
    throw new RequestIdReusedError({ requestId: operation.requestId, operationId: record.operation });
  return { operation: record.operation, requestId: operation.requestId, record, replayed: true };
}

/** Maps a failure of a stage that changes no file to the client error, whose outcome is NOT_COMMITTED. */
function untouched(error: unknown): never {
  throw toClientError(error);
}
