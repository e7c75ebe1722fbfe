import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { RpcName } from "../../../services/access/rpc-table.js";
import { type Call, type Fault, mayEndReplica } from "../fault.js";
import { admitsTrouble, differenceOf, type Facts, factsOf } from "./facts.js";
import type { Scenario } from "./scenario.js";
import { CallFailed, type Request, type Scene } from "./scene.js";
import type { Subject } from "./subject.js";

/** Jobs and watches wait out an outage. So a lasting fault ends with the answer, or after one to two such times. */
const OUTAGE_MS = 250;
const RECOVERY_MS_MAX = 90_000;
const EXIT_LEFT = 70;
const COUNT: Fault = { do: "count", at: 0 };
/** A refusal with one of these statuses states a fact about the request or the files, which no fault makes true. */
const VERDICTS = ["NOT_FOUND", "ALREADY_EXISTS", "INVALID_ARGUMENT", "PERMISSION_DENIED", "DATA_LOSS"];

export type Failure = Extract<Fault, { do: "fail" }>;

/** `admitted`: the call ended with OK, and named the trouble. `missed`: it made fewer calls than were counted. */
export type Result = "usual" | "error" | "admitted" | "exit" | "missed";

interface Prepared {
  readonly scene: Scene;
  readonly requests: readonly Request<RpcName>[];
}

/** One scenario at one replica, under one fault after another. */
export class Trial {
  /** The calls of an undisturbed answer, and those that the last fault has failed. */
  calls: readonly Call[] = [];
  failed: readonly Call[] = [];
  private prepared: Prepared | undefined;
  private usual: { answer: Facts; before: Facts; after: Facts } = { answer: [], before: [], after: [] };

  constructor(
    private readonly rpc: RpcName,
    private readonly scenario: Scenario<RpcName>,
    readonly subject: Subject,
  ) {}

  /** Learns the usual answer. It must come twice in a row, also because the first call fills caches. */
  async rehearse(): Promise<void> {
    const { scenario } = this;
    let last: Facts = ["no answer yet"];
    await this.patiently(async () => {
      const prepared = await this.prepare();
      const before = this.filesOf(prepared.scene);
      const { answer, calls } = await this.disturb(prepared, COUNT);
      if (answer instanceof CallFailed) throw answer;
      this.calls = calls;
      if (scenario.endsReplica) return;
      this.usual = { answer, before, after: await this.stateOf(prepared.scene) };
      await scenario.tidy?.(prepared.scene);
      const previous = last;
      last = [...answer, ...this.usual.after];
      assertSame("an undisturbed answer", previous, last);
    });
  }

  /** Throws unless the answer under `fault` is an error or the usual one, and the replica works afterwards. */
  async run(fault: Failure): Promise<Result> {
    const { scenario, usual } = this;
    this.failed = [];
    const prepared = await this.unlessExited(() => this.prepare());
    if (!prepared) return "exit";
    const { scene } = prepared;
    const { answer, calls } = await this.disturb(prepared, fault);
    this.failed = calls.filter(({ isHit }) => isHit);
    if (scenario.endsReplica) {
      await this.subject.victim.replica.exited;
      return this.judge(answer);
    }
    const isUnchanged =
      answer instanceof CallFailed &&
      answer.rpc === this.rpc &&
      answer.answer.info?.metadata.outcome === "NOT_COMMITTED";
    const isUsual = !(answer instanceof CallFailed) && !differenceOf(usual.answer, answer);
    const lives = await this.unlessExited(async () => {
      // The single failure of the same call has come just before, so this also shows what that has left in a cache.
      if (scenario.isRepeatable && fault.lasting) assertSame("the next answer", usual.answer, await this.ask(prepared));
      else if (isUsual) assertSame("the state after the usual answer", usual.after, await this.stateOf(scene));
      else if (isUnchanged) assertSame("the state after NOT_COMMITTED", usual.before, this.filesOf(scene));
      // A replica that is about to exit still reads.
      if (this.failed.some(mayEndReplica)) await scene.write("probe", scene.tree);
      return true;
    });
    if (lives) await this.unlessExited(async () => scenario.tidy?.(scene));
    const result = this.judge(answer);
    return this.subject.exit ? "exit" : this.failed.length === 0 ? "missed" : result;
  }

  /** After all faults, the RPC and a write work as before, and the store is sound. */
  async conclude(): Promise<void> {
    if (this.scenario.endsReplica) return;
    await this.unlessExited(async () => {
      const prepared = await this.prepare();
      assertSame("the last answer", this.usual.answer, await this.ask(prepared));
      await prepared.scene.write("probe", "last");
      const { event } = await prepared.scene.call("VerifyStore", { dryRun: true });
      assert(event.case === "summary" && event.value.damaged === 0n, "the store is damaged");
    });
  }

  private judge(answer: Facts | CallFailed): Result {
    if (answer instanceof CallFailed) {
      const { code, info } = answer.answer;
      const isClean = info ? info.reason !== "INTERNAL" && !VERDICTS.includes(code) : this.subject.exit !== undefined;
      assert(isClean, `the error does not fit the fault: ${answer.message}`);
      return "error";
    }
    if (admitsTrouble(this.usual.answer, answer)) return "admitted";
    assertSame("the answer", this.usual.answer, answer);
    return "usual";
  }

  private async prepare(): Promise<Prepared> {
    if (this.prepared && this.scenario.isRepeatable) return this.prepared;
    const scene = this.subject.newScene();
    this.prepared = { scene, requests: [await this.scenario.prepare(scene)].flat() };
    return this.prepared;
  }

  private async ask({ scene, requests }: Prepared): Promise<Facts> {
    const { answer, isLast } = this.scenario;
    const messages = await scene.stream(this.rpc, requests, isLast);
    return factsOf(answer ? await answer(messages, scene) : messages);
  }

  private async disturb(prepared: Prepared, fault: Fault) {
    const { victim } = this.subject;
    const gone = () => undefined;
    await victim.arm(fault).catch(gone);
    const answering = this.ask(prepared).catch((error: unknown) => {
      if (error instanceof CallFailed) return error;
      throw error;
    });
    for (let isHit = false; !(await Promise.race([answering, sleep(OUTAGE_MS)])) && !isHit; )
      isHit = (await victim.hits().catch(gone)) !== 0;
    const state = await victim.disarm().catch(gone);
    if (!state) await victim.replica.exited;
    // A replica that is gone cannot say which call has failed.
    this.subject.mayExit ||= state
      ? state.calls.some((call) => call.isHit && mayEndReplica(call))
      : fault.do === "fail" && !fault.sparesReplica;
    return { answer: await answering, calls: state?.calls ?? [] };
  }

  /** The live files, as other programs see them. */
  private filesOf(scene: Scene): Facts {
    return this.scenario.isRepeatable ? [] : factsOf(scene.files(), "files");
  }

  private async stateOf(scene: Scene): Promise<Facts> {
    if (this.scenario.isRepeatable) return [];
    const { revisions } = await scene.call("ListRevisions", { path: scene.file }).catch((error: unknown) => {
      if (error instanceof CallFailed && error.answer.code === "NOT_FOUND") return { revisions: [] };
      throw error;
    });
    return [...this.filesOf(scene), ...factsOf({ revisions, effect: await this.scenario.effect?.(scene) })];
  }

  /** Repeats `step` while the replica runs, because it finishes some work only after a pause. */
  private async patiently<T>(step: () => Promise<T>): Promise<T> {
    const untilMs = performance.now() + RECOVERY_MS_MAX;
    for (let tries = 1; ; await sleep(20 * tries++))
      try {
        return await step();
      } catch (error) {
        if (this.subject.exit || (tries > 2 && performance.now() > untilMs)) throw error;
      }
  }

  /** As `patiently`. Returns undefined if the replica has exited as I10 demands. */
  private async unlessExited<T>(step: () => Promise<T>): Promise<T | undefined> {
    try {
      return await this.patiently(step);
    } catch (error) {
      if (!this.subject.exit) throw error;
      const log = this.subject.victim.replica.logs().slice(-1_500);
      assert(
        this.subject.mayExit && this.subject.exit.code === EXIT_LEFT,
        `the replica has ended, ${JSON.stringify(this.subject.exit)}: ${log}`,
      );
      return undefined;
    }
  }
}

function assertSame(what: string, usual: Facts, found: Facts): void {
  const difference = differenceOf(usual, found);
  assert(!difference, `${what} is not the usual one:\n${difference}`);
}
