import { OperationSlots } from "../../admission/operation-slots.js";
import { RequestIdReusedError, SafeOperationError } from "../../errors/index.js";
import { namesLocks } from "../../locks/client-locks/client-locks.js";
import { sameBytes } from "../../model/content.js";
import type { Operation } from "../../model/operation-request.js";
import type { Receipt, StageName, StageTiming } from "../../model/receipt.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { EarlierOutcome } from "../../storage/protocol/earlier-outcome.js";
import { completingLeaseWaits } from "../../volume/kernel-lease.js";
import type { Base } from "./base.js";
import { GroupFollower } from "./group.js";
import type { LockedOperation } from "./locked-operation.js";
import type { Plan } from "./plan.js";
import type { Prepared } from "./prepare.js";
import type { Staged } from "./staged.js";
import type { Verified } from "./verify.js";

/** The stages of the write pipeline. Each takes the results of earlier stages, so the types forbid skipping a stage. */
export interface Stages {
  validate(operation: Operation): Promise<Plan>;
  lock(plan: Plan): Promise<LockedOperation | GroupFollower>;
  prepare(plan: Plan, locked: LockedOperation): Promise<Prepared>;
  backup(plan: Plan, locked: LockedOperation, prepared: Prepared): Promise<Base>;
  execute(locked: LockedOperation, prepared: Prepared, base: Base): Promise<Staged>;
  verify(locked: LockedOperation, staged: Staged, base: Base): Promise<Verified>;
  commit(plan: Plan, locked: LockedOperation, base: Base, verified: Verified): Promise<Receipt>;
  recover(plan: Plan, locked: LockedOperation, failure: unknown): Promise<Receipt>;
}

/**
 * Runs one operation through the stages. Only this function and `change` define their order; no stage calls another. A
 * small write does its file I/O in `prepare` and `commit`. docs/internals/architecture.md walks through an example.
 */
async function run(operation: Operation, on: Stages, stage: Stage): Promise<Receipt> {
  const plan = await stage("validate", () => on.validate(operation).catch(untouched));
  if (operation.validateOnly)
    return { operation: operation.id, requestId: operation.requestId, record: undefined, replayed: false };
  const turn = await stage("lock", () => on.lock(plan).catch(untouched));
  // The change has joined a group commit, in which another operation (the leader) runs the remaining stages for it. So
  // it only waits for the result. Metrics and traces show the wait as its stage `commit`.
  if (turn instanceof GroupFollower) return await stage("commit", () => turn.receipt);
  await using locked = turn;
  const changing = change(plan, locked, on, stage);
  return await (locked.group ? locked.group.awaitLeader(changing, locked) : changing);
}

async function change(plan: Plan, locked: LockedOperation, on: Stages, stage: Stage): Promise<Receipt> {
  try {
    const prepared = await stage("prepare", () => on.prepare(plan, locked));
    const base = await stage("backup", () => on.backup(plan, locked, prepared));
    const staged = await stage("execute", () => on.execute(locked, prepared, base));
    const verified = await stage("verify", () => on.verify(locked, staged, base));
    return await stage("commit", () => on.commit(plan, locked, base, verified));
  } catch (failure) {
    return await stage("recover", () => on.recover(plan, locked, failure));
  }
}

/** Runs `call` as the stage of that name. */
export type Stage = <Result>(name: StageName, call: () => Promise<Result>) => Promise<Result>;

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
  private readonly slots: OperationSlots;
  private endedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly stages: Stages,
    private readonly observer: Observer,
    operationsMax: number,
  ) {
    this.slots = new OperationSlots(operationsMax);
  }

  get size(): number {
    return this.operations;
  }

  /** Whether an operation runs, or has ended within the last `ms`. */
  wasUsedWithin(ms: number): boolean {
    return this.operations > 0 || performance.now() < this.endedMs + ms;
  }

  async run(operation: Operation): Promise<Finished> {
    using slot = this.slots.enter(operation, namesLocks(operation) || operation.standing !== undefined);
    this.operations += 1;
    const timings: StageTiming[] = [];
    const observed = observedStages(this.observer, operation, timings);
    const stage: Stage = (name, call) =>
      observed(name, name === "lock" ? () => slot.whileLocking(call, isFollower) : call);
    try {
      const waiting = slot.take();
      if (waiting) await waiting.catch(untouched);
      const receipt = await run(operation, this.stages, stage).catch((error: unknown) => earlier(operation, error));
      return { receipt, timings };
    } finally {
      this.operations -= 1;
      this.endedMs = performance.now();
    }
  }
}

const isFollower = (turn: unknown): boolean => turn instanceof GroupFollower;

/** Wraps the stages for one operation: calls the observer, and measures how long each stage takes. */
export function observedStages(observer: Observer, operation: Operation, timings: StageTiming[]): Stage {
  return async (stage, call) => {
    const startMs = performance.now();
    try {
      const mustFinish = stage === "commit" || stage === "recover";
      return await observer.stage(stage, operation, mustFinish ? () => completingLeaseWaits(call) : call);
    } catch (error) {
      if (error instanceof SafeOperationError) error.stage ??= stage;
      throw error;
    } finally {
      timings.push({ stage, durationMs: performance.now() - startMs });
    }
  };
}

/**
 * Answers a retried request with the receipt of the operation that carried it out first (I5). Throws REQUEST_ID_REUSED
 * when that operation did something else, and any other `error` as it is.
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
