import assert from "node:assert/strict";
import { readdir, stat } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileClient, SafefileError } from "@safefile/client";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { batonDirectory, batonsIn, isFinished } from "../../services/storage/protocol/baton.js";
import { contentOf } from "../crash/content.js";
import { type Call, closesBeside, closesUnseen, describe, endsIncarnation, type Fault } from "./fault.js";
import { bytesOf, isHeld, look, prepare, show } from "./held.js";
import type { Operation } from "./operations.js";
import { SETTLE_MS_MAX, type Site, type Victim } from "./site.js";

/** The exit code of a replica that could not keep a promise (I10). */
const EXIT_LEFT = 70;
const FULL_CODES = ["ENOSPC", "EDQUOT", "EROFS"];

interface Revision {
  readonly revision: number;
  readonly operation: string;
  /** Undefined for a delete. */
  readonly bytes: Buffer | undefined;
}

/** The outcome that the caller was told. */
type Reported = "COMMITTED" | "NOT_COMMITTED" | "UNKNOWN";

export interface PointResult {
  /** The file-system calls while the fault was armed. Empty when the process died. */
  readonly calls: readonly Call[];
  readonly hit: boolean;
  readonly told: Reported;
  /** Whether the victim still runs. */
  readonly lives: boolean;
}

/**
 * Makes one `operation` at a victim while `fault` happens, and then checks the promises: the caller was told the truth,
 * the files are completely in the old or the new state, a repeated request has one outcome, and no control files are
 * left. `calls` are those of an undisturbed run, for messages.
 */
export async function runPoint(
  site: Site,
  victim: Victim,
  directory: string,
  operation: Operation,
  fault: Fault,
  calls: readonly Call[],
): Promise<PointResult> {
  const point = new Point(site, victim, directory, operation, fault);
  try {
    return await point.run();
  } catch (error) {
    const log = victim.replica.logs().split("\n").slice(-6).join("\n");
    throw new Error(
      `${operation.name}, ${describe(fault, calls)}, in ${directory}: ${(error as Error).message}\n${log}`,
      {
        cause: error,
      },
    );
  }
}

/**
 * A checkpoint that has met the fault may still hold a part of the reserve. Until it ends, the replica refuses changes.
 */
async function whenAdmitted(change: () => Promise<unknown>): Promise<void> {
  for (const untilMs = performance.now() + SETTLE_MS_MAX; ; await sleep(20)) {
    try {
      return void (await change());
    } catch (error) {
      if (!/space is being freed/.test(String(error)) || performance.now() > untilMs) throw error;
    }
  }
}

class Point {
  private readonly names: readonly string[];
  private readonly requestId: string;

  constructor(
    private readonly site: Site,
    private readonly victim: Victim,
    private readonly directory: string,
    private readonly operation: Operation,
    private readonly fault: Fault,
  ) {
    this.names = [...new Set([...Object.keys(operation.before), ...Object.keys(operation.after)])];
    this.requestId = `request-${directory}`;
  }

  async run(): Promise<PointResult> {
    const { site, victim, directory, operation, fault } = this;
    await prepare(site, directory, operation);
    const before = await this.histories();
    const inodeNow = async () => operation.keepsInode && (await stat(`${site.volume}/${directory}/f`)).ino;
    const inode = await inodeNow();
    await victim.arm(fault);
    const told = await this.act(victim.client);
    if (FULL_CODES.includes("code" in fault ? fault.code : "")) await this.checkReads(told);
    const state = await victim.disarm().catch(() => undefined);
    const isHit = (state?.hits ?? 1) > 0;
    const isGone = state === undefined || (fault.do === "kill" ? isHit : await this.checkEnd(state.calls));
    if (isGone) await this.checkExit();
    await this.checkReported(told);
    if (isGone) await this.checkSettled();
    // A victim that survived must be able to go on without a restart.
    const client = isGone ? site.survivor : victim.client;
    await this.checkRepeated(client, told);
    if (fault.do === "count") assert.equal(await inodeNow(), inode, "the file was replaced");
    await this.checkHistories(before);
    await this.checkFurther(client);
    return { calls: state?.calls ?? [], hit: isHit, told, lives: !isGone };
  }

  private async act(client: SafefileClient): Promise<Reported> {
    try {
      await this.operation.act(client, this.directory, this.requestId);
      return "COMMITTED";
    } catch (error) {
      if (!(error instanceof SafefileError)) throw error;
      assert(error.outcome, `a change failed without saying what became of the file: ${error.message}`);
      const isLost = error.reason === undefined && error.outcome === "UNKNOWN";
      // The victim may be killed by another of its calls, before the client had a connection.
      const isUnsent = this.fault.do === "kill" && error.status === "UNAVAILABLE" && error.outcome === "NOT_COMMITTED";
      assert(isLost || isUnsent || error.reason, `no reason of the catalogue: ${error.message}`);
      assert.equal(error.outcome === "COMMITTED", error.reason === "NOT_PUBLISHED", "an error for a committed change");
      assert.notEqual(error.reason, "INTERNAL", "what a file system says is no fault of ours");
      return error.outcome;
    }
  }

  /** I11: while the volume is full, existing files can be read. */
  private async checkReads(reported: Reported): Promise<void> {
    const { victim, directory, operation } = this;
    if (reported !== "NOT_COMMITTED") return;
    for (const [name, held] of Object.entries(operation.before)) {
      if (typeof held !== "object") continue;
      const path = `${directory}/${name}`;
      const bytes = held.isLink ? (await victim.client.stat(path)).linkTarget : (await victim.client.read(path)).bytes;
      assert(held.bytes.equals(Buffer.from(bytes)), `I11: ${name} does not read as it was`);
    }
  }

  /** I10: after a failed flush the victim must exit. Returns true when it did. */
  private async checkEnd(calls: readonly Call[]): Promise<boolean> {
    const { fault, victim } = this;
    const ending = calls.filter((call) => call.isHit && endsIncarnation(fault, call, calls));
    if (ending.length === 0 && !calls.some((call) => call.isHit && closesBeside(call, calls))) return false;
    const certain = ending.find((call) => !closesUnseen(call, calls));
    const waitMs = certain ? SETTLE_MS_MAX : SETTLE_MS_MAX / 3;
    const exit = await Promise.race([victim.replica.exited, sleep(waitMs, undefined, { ref: false })]);
    assert(exit || !certain, `I10: a replica goes on after a flush or close that failed, of ${certain?.at}`);
    return exit !== undefined;
  }

  private async checkExit(): Promise<void> {
    const { fault, victim } = this;
    const exit = await Promise.race([victim.replica.exited, sleep(SETTLE_MS_MAX, undefined, { ref: false })]);
    assert(exit, "the victim neither answers nor ends");
    if (fault.do === "kill") assert.equal(exit.signal, "SIGKILL");
    else assert.equal(exit.code, EXIT_LEFT, `I10: the replica ended with ${JSON.stringify(exit)}`);
  }

  /** I1, I2, I6: the files are in the old or the new state, and it is the one that the caller was told. */
  private async checkReported(reported: Reported): Promise<void> {
    const { site, directory, operation, names } = this;
    let found = await look(site, directory, names);
    // A committed change may not be published yet. While the volume gives only errors, that happens once it recovers.
    const untilMs = performance.now() + ("lasting" in this.fault && this.fault.lasting ? SETTLE_MS_MAX : 0);
    while (reported === "COMMITTED" && !isHeld(found, operation.after) && performance.now() < untilMs) {
      await sleep(20);
      found = await look(site, directory, names);
    }
    const wasMade = isHeld(found, operation.after);
    const wasNot = isHeld(found, operation.before);
    // Several names are published one after the other, so only `checkSettled` can compare them.
    const isOne = names.length === 1;
    if (isOne) assert(wasMade || wasNot, `I2: neither as before nor as after: ${show(found)}`);
    if (reported === "NOT_COMMITTED") assert(wasNot, `I6: said not to be committed, and yet: ${show(found)}`);
    if (reported === "COMMITTED" && isOne) assert(wasMade, `I1: acknowledged, and yet: ${show(found)}`);
  }

  /** I7: the survivor resolves the operations of the dead victim, and leaves no control files behind. */
  private async checkSettled(): Promise<void> {
    const { site, victim, directory, operation, names } = this;
    const { incarnation } = victim.replica;
    await site.ended(victim);
    for (const name of ["staging", "committed", "fenced", "uploads", "births"]) {
      const left = (await readdir(site.control(name))).filter((each) => each.startsWith(incarnation));
      assert.deepEqual(left, [], `I7: ${name}/ still holds something of the dead`);
    }
    const found = await look(site, directory, names);
    const isWhole = isHeld(found, operation.after) || isHeld(found, operation.before);
    assert(isWhole, `I7/I17: settled, and neither as before nor as after: ${show(found)}`);
  }

  /** I5: the repeated request has one outcome, and the change is made in the end. */
  private async checkRepeated(client: SafefileClient, reported: Reported): Promise<void> {
    const { site, directory, operation, names } = this;
    const untilMs = performance.now() + SETTLE_MS_MAX;
    for (;;) {
      try {
        await whenAdmitted(() => operation.act(client, directory, this.requestId));
        break;
      } catch (error) {
        const isSoon = ["OUTCOME_UNKNOWN", "LOCK_TIMEOUT", "LOCK_LOST", "INDEX_UNAVAILABLE", "VOLUME_UNAVAILABLE"];
        const mayRepeat = error instanceof SafefileError && isSoon.includes(error.reason ?? "");
        assert(mayRepeat && performance.now() < untilMs, `I5: repeated after ${reported}: ${String(error)}`);
      }
    }
    const found = await look(site, directory, names);
    assert(isHeld(found, operation.after), `I5: committed when repeated after ${reported}, and yet: ${show(found)}`);
    for (const name of names) await this.checkBaton(name, untilMs);
  }

  /** If finishing failed during the fault, the owner of the baton tries again by itself. */
  private async checkBaton(name: string, untilMs: number): Promise<void> {
    const hash = pathHash(`${this.directory}/${name}` as FilePath);
    for (;;) {
      const all = await readdir(this.site.control(batonDirectory({ hash }))).catch(() => []);
      const batons = batonsIn({ hash }, all);
      assert(batons.length <= 1, `${name} has ${batons.length} batons`);
      if (batons.every(isFinished)) return;
      assert(performance.now() < untilMs, `the baton of ${name} is not finished: ${all}`);
      await sleep(20);
    }
  }

  /** I4, I5: each changed path has the new revision once, on top of the old ones, and all of them read bit for bit. */
  private async checkHistories(before: ReadonlyMap<string, readonly Revision[]>): Promise<void> {
    const { operation, names } = this;
    const after = await this.histories();
    for (const name of names) {
      const was = before.get(name) ?? [];
      const is = after.get(name) ?? [];
      assert.deepEqual(is.slice(0, was.length), was, `I4: the history of ${name} is another one`);
      const from = operation.before[name] ?? "nothing";
      const to = operation.after[name] ?? operation.before[name];
      const added = is.slice(was.length);
      const wanted =
        from === to ? [] : [to === "nothing" || to === "directory" ? undefined : bytesOf(to as typeof from)];
      // Content from outside is kept as a revision before it is replaced.
      const isKnown = typeof from !== "object" || was.at(-1)?.bytes?.equals(from.bytes) === true;
      if (!isKnown) wanted.unshift(bytesOf(from));
      assert.deepEqual(
        added.map(({ bytes }) => bytes),
        wanted,
        `I4/I5: ${name} got revisions ${added.map((each) => `${each.revision} by ${each.operation}`)}`,
      );
    }
  }

  private async checkFurther(client: SafefileClient): Promise<void> {
    const { directory, operation, names } = this;
    for (const name of names) {
      if (operation.after[name] === "directory") continue;
      const held = operation.after[name];
      if (typeof held === "object" && held.isLink) await whenAdmitted(() => client.remove(`${directory}/${name}`));
      const bytes = contentOf("further", 100);
      await whenAdmitted(() => client.write(`${directory}/${name}`, bytes));
      const read = await this.site.survivor.read(`${directory}/${name}`);
      assert(bytes.equals(Buffer.from(read.bytes)), `what was written further to ${name} is not there`);
    }
  }

  /** All revisions of all names, oldest first. */
  private async histories(): Promise<Map<string, Revision[]>> {
    const { site, directory, names } = this;
    const all = new Map<string, Revision[]>();
    for (const name of names) {
      const target = `${directory}/${name}`;
      const found: Revision[] = [];
      try {
        for await (const { revision, operationId, sha256, linkTarget } of site.survivor.revisions(target)) {
          const number = Number(revision);
          const link = linkTarget.length > 0 ? Buffer.from(linkTarget) : undefined;
          const bytes =
            sha256.length > 0 ? Buffer.from((await site.survivor.readRevision(target, number)).bytes) : link;
          found.unshift({ revision: number, operation: operationId, bytes });
        }
      } catch (error) {
        if (!isReason(error, "PATH_NOT_FOUND")) throw error;
      }
      assert.deepEqual(
        found.map(({ revision }) => revision),
        found.map((_, at) => at + 1),
        `a revision of ${name} is missing`,
      );
      all.set(name, found);
    }
    return all;
  }
}
