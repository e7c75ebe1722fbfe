/**
 * A real replica makes a group of changes, and is killed or meets an error at each step. The power is cut then, too.
 */
import assert from "node:assert/strict";
import { mkdir, readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type SafefileClient, SafefileError } from "@safefile/client";
import { Cluster } from "../crash/cluster.js";
import { pretendReboot } from "../storage/recovery/copy.js";
import { Cleanup } from "../support/cleanup.js";
import { behindLock } from "../support/queue.js";
import { sampleOf } from "../support/seed.js";
import { Disk, whyNoDisk } from "./disk.js";
import { describe, errorsAt, type Fault, isEverything, killsAt, OPERATION_MS_MAX } from "./fault.js";
import { SETTLE_MS_MAX, Site } from "./site.js";

const LINES = ["a", "b", "c", "d"].map((name) => `<${name}>`);
const KINDS = [
  { name: "writes", isAppend: false, base: "0" },
  { name: "appends", isAppend: true, base: "0" },
  { name: "appends to a large file", isAppend: true, base: "0".repeat(100_000) },
] as const;
const SAMPLE = 17;

/** The changes of one file, and what their callers were told. */
class Crowd {
  private reported: (string | undefined)[] = [];

  constructor(
    private readonly kind: (typeof KINDS)[number],
    readonly file: string,
  ) {}

  private change(client: SafefileClient, line: string): Promise<unknown> {
    const args = [this.file, Buffer.from(line), { requestId: `${this.file}-${LINES.indexOf(line)}` }] as const;
    return this.kind.isAppend ? client.append(...args) : client.write(...args);
  }

  /** Lets the changes queue behind a lock. `arm` runs right before the lock is released. */
  async send(client: SafefileClient, arm: () => Promise<void>): Promise<void> {
    await client.write(this.file, Buffer.from(this.kind.base));
    const outcomes = await behindLock(client, this.file, () => LINES.map((line) => this.change(client, line)), arm);
    this.reported = outcomes.map((each) => (each.status === "fulfilled" ? "COMMITTED" : each.reason.outcome));
  }

  /** Checks the history against the answers, and the file against the history. Returns the lines and their times. */
  private async check(client: SafefileClient, root: string) {
    const made: { line: string; time: string; text: string }[] = [];
    for await (const { revision, createTime } of client.revisions(this.file)) {
      const text = Buffer.from((await client.readRevision(this.file, Number(revision))).bytes).toString();
      made.unshift({ line: text.slice(-3), time: `${createTime?.seconds}.${createTime?.nanos}`, text });
    }
    const [first, ...changes] = made;
    assert.equal(first?.text, this.kind.base);
    for (const [at, { line, text }] of changes.entries())
      assert.equal(text, this.kind.isAppend ? made[at]?.text + line : line, "I4: a revision has other bytes");
    assert.equal(await readFile(path.join(root, this.file), "utf8"), made.at(-1)?.text, "I2: not the newest revision");
    for (const [at, line] of LINES.entries()) {
      const count = changes.filter((each) => each.line === line).length;
      assert(count <= 1, `I5: ${line} is doubled`);
      if (this.reported[at] === "COMMITTED") assert.equal(count, 1, `I1: the acknowledged ${line} is lost`);
      if (this.reported[at] === "NOT_COMMITTED") assert.equal(count, 0, `I5: the refused ${line} appears`);
    }
    return changes;
  }

  /** Checks what is there, repeats all requests and checks again. Returns whether a group had committed before. */
  async settle(client: SafefileClient, root: string): Promise<boolean> {
    const found = await this.check(client, root);
    const untilMs = performance.now() + SETTLE_MS_MAX;
    const failed = (error: unknown) => {
      assert(error instanceof SafefileError && performance.now() < untilMs, String(error));
      return sleep(20, undefined);
    };
    for (const line of LINES) while (!(await this.change(client, line).catch(failed)));
    const reported = this.reported;
    this.reported = LINES.map(() => "COMMITTED");
    await this.check(client, root);
    this.reported = reported;
    // Only the revisions of a group share a time.
    return found.length > 1 && new Set(found.map(({ time }) => time)).size === 1;
  }
}

for (const [at, kind] of KINDS.entries())
  test(`I1/I2/I5: a group of ${kind.name} with a kill or an error, and a power cut, at ${isEverything ? "each step" : "some steps"}`, {
    skip: whyNoDisk("ext4") ?? false,
    timeout: OPERATION_MS_MAX,
  }, async (t) => {
    const cleanup = Cleanup.of(t);
    const disk = Disk.make(cleanup, "ext4");
    const volume = path.join(disk.live, "volume");
    await mkdir(volume);
    const site = await Site.start(cleanup, volume);
    const counts = { points: 0, groupsAfterKill: 0, groupsAfterCut: 0 };
    const run = async (fault: Fault) => {
      const own = new Cleanup();
      try {
        const crowd = new Crowd(kind, `file-${counts.points++}`);
        const victim = await site.victim();
        own.defer(() => victim.end());
        // The survivor would resolve and flush what the power cut is to find.
        site.replica.signal("SIGSTOP");
        own.defer(() => site.replica.signal("SIGCONT"));
        await site.endLeases();
        await crowd.send(victim.client, () => victim.arm(fault));
        const state = await victim.disarm().catch(() => undefined);
        await victim.replica.kill();
        const root = path.join(disk.cut().mount(own), "volume");
        site.replica.signal("SIGCONT");
        await site.ended(victim);
        if (await crowd.settle(site.survivor, volume)) counts.groupsAfterKill += 1;
        await pretendReboot(root);
        const [restarted] = (await Cluster.start(own, 1, {}, root)).clients;
        if (await crowd.settle(restarted as SafefileClient, root)) counts.groupsAfterCut += 1;
        return state?.calls ?? [];
      } finally {
        await own.end();
      }
    };
    const calls = await run({ at: Number.POSITIVE_INFINITY, do: "count" });
    assert.deepEqual(counts, { points: 1, groupsAfterKill: 1, groupsAfterCut: 1 }, "no group was formed");
    // A kill before a call leaves the same as one after the last call that changed something.
    const kills = killsAt(calls).filter((fault) => fault.do === "kill" && fault.when === "after");
    const errors = errorsAt(calls).filter(
      (fault) =>
        fault.do === "fail" && fault.code === "EIO" && !fault.lasting && calls[fault.at - 1]?.name === "rename",
    );
    for (const fault of isEverything ? [...kills, ...errors] : sampleOf([...kills, ...errors], SAMPLE, 5 * at))
      await run(fault).catch((cause: unknown) => assert.fail(new Error(describe(fault, calls), { cause })));
    t.diagnostic(`${calls.length} calls, ${JSON.stringify(counts)}`);
  });
