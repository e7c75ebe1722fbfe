import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { areCompatible, type LockEntry, soloPath } from "../../../services/locks/leases/entry.js";
import { LOCK_TABLE_SCRIPT } from "../../../services/locks/leases/script.js";
import { formatEntry, parseRow, type Reply, tuplesOf } from "../../../services/locks/leases/server.js";
import { conflict, normalised, subtreeTarget, type Target } from "../../../services/locks/leases/target.js";
import type { LeaseId } from "../../../services/model/operation.js";
import { Cleanup } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";
import { FIRST_SEED } from "../../support/seed.js";
import { FakeLockTable } from "./fake-lock-table.js";
import { Rng } from "./rng.js";
import type { Listed } from "./table.js";

const RUNS = Number(process.env.SAFEFILE_TEST_LOCK_RUNS ?? 150);
const FIRST = Number(process.env.SAFEFILE_TEST_LOCK_FIRST ?? FIRST_SEED);
const VERBS = 40;
const PATHS = ["a", "a/b", "a/b/c", "a/d", "a0", "ab", "é", "\u{1f600}", "\u{fb01}"];
const LIVES = ["1".repeat(40), "2".repeat(40)];
const NOBODY = {
  ...{ party: "", name: "", incarnation: "", operation: "", traceId: "", spanId: "" },
  ...{ isClientLock: false, priority: 0, sinceMs: 0 },
};
const LONG_MS = [100_000, 300_000, 900_000];
const SHORT_MS = 2;
/** An entry that should last for SHORT_MS has expired in both tables before the next call. */
const OVER_MS = 6;

/** Runs the same verbs on the script in a real Redis and on the table in memory, whose clock follows the real one. */
class TablePair {
  readonly table: FakeLockTable;
  readonly passing = new Set<string>();
  private nowMs = 0;
  private readonly real: string[] = [];
  private readonly fake: string[] = [];
  private readonly prefix = `safefile:{${randomUUID()}}:lock:`;

  constructor(
    private readonly client: Redis,
    private readonly listener: Redis,
    private readonly sha1: string,
  ) {
    this.table = new FakeLockTable(
      () => this.nowMs,
      (message) => this.fake.push(message),
    );
    listener.removeAllListeners("message");
    listener.on("message", (channel: string, message: string) => {
      if (channel === `${this.prefix}c`) this.real.push(message);
    });
  }

  async begin(): Promise<void> {
    await this.listener.subscribe(`${this.prefix}c`);
  }

  async end(): Promise<void> {
    await this.listener.unsubscribe(`${this.prefix}c`);
    await this.flush();
  }

  async flush(): Promise<void> {
    const keys = await this.client.keys(`${this.prefix}*`);
    if (keys.length > 0) await this.client.del(keys);
    this.table.flush();
  }

  /**
   * Returns both answers, the real one first. Compares the notifications in any order, since each only makes a replica
   * ask.
   */
  async run(verb: string, ...args: (string | number)[]): Promise<[real: Reply, fake: Reply]> {
    this.real.length = this.fake.length = 0;
    const real = (await this.client.evalsha(this.sha1, 1, this.prefix, verb, ...args)) as Reply;
    await this.listener.ping(); // everything published before has arrived
    this.nowMs = real[1] / 1000;
    const fake = this.table.run(verb, args.map(String));
    // The script may leave a waiter that passes client locks to its polling.
    const isDue = (message: string) => this.real.includes(message) || !this.passing.has(message.replace("go ", ""));
    assert.deepEqual(this.real.toSorted(), this.fake.filter(isDue).toSorted(), "who is told");
    assert.equal(new Set(this.real).size, this.real.length, "nobody is told twice");
    return [real, fake];
  }
}

type Found = readonly [id: string, text: string, leftMs: number];

/** One random history. Each step is compared between both tables, and with the conflict rule in plain code. */
class RandomHistory {
  private readonly entries = new Map<LeaseId, LockEntry>();
  private count = 0;
  private lines: readonly Listed[] = [];
  private life = LIVES[0] as string;

  constructor(
    private readonly tables: TablePair,
    private readonly random: Rng,
  ) {}

  async tell(): Promise<void> {
    await this.tables.run("acquire", this.life, "x", formatEntry(this.entry()), 1000, 1000); // it may not vote yet
    await this.bless();
    for (let at = 0; at < VERBS; at++) {
      await this.step();
      await this.look();
    }
  }

  private async step(): Promise<void> {
    const ms = this.random.chance(0.12) ? SHORT_MS : this.random.of(LONG_MS);
    const [id, entry] = this.somebody();
    const text = formatEntry(entry);
    const draw = this.random.below(100);
    if (draw < 45) await this.acquire(id, entry, ms);
    else if (draw < 65) await this.release();
    else if (draw < 73) await this.same("yield", id, ms);
    else if (draw < 81) await this.same("renew", id, ms);
    else if (draw < 86) await this.same("replicate", this.life, id, text, ms);
    else if (draw < 91) await this.same("look", id);
    // An entry to install was held before, so no holder may be in its way.
    else if (draw < 95 && !this.blockers(entry).some(({ state }) => state === "holding"))
      await this.same("install", id, text, ms);
    else if (draw < 97) {
      this.life = LIVES.find((life) => life !== this.life) as string;
      if (this.random.chance(0.5)) await this.tables.flush();
      await this.same("acquire", this.life, id, text, ms, ms, soloPath(entry) ?? "");
      await this.bless();
    }
    if (ms === SHORT_MS) await sleep(OVER_MS);
  }

  /** Releases one or several entries, perhaps the same one twice. */
  private async release(): Promise<void> {
    const reported = Array.from({ length: 1 + this.random.below(3) }, () => {
      const [id, { targets }] = this.somebody();
      return [id, "releases", JSON.stringify(tuplesOf(targets))];
    });
    await this.same("release", ...reported.flat());
  }

  private async bless(): Promise<void> {
    await this.same("bless", this.life, "look");
    await this.same("bless", this.life, "vote");
    await this.same("bless", this.life, "look");
  }

  private async acquire(id: LeaseId, entry: LockEntry, ms: number): Promise<void> {
    const waitMs = this.random.chance(0.8) ? ms : 0;
    const blockers = this.blockers(entry);
    const isUnderNothing =
      entry.under !== "" && !this.lines.some((line) => line.entry.id === entry.under && line.state === "holding");
    const text = formatEntry(entry);
    const termMs = this.random.of(LONG_MS);
    // A request that names its only path may be answered without a closer look.
    const solo = this.random.chance(0.8) ? (soloPath(entry) ?? "") : "";
    const [real, fake] = await this.tables.run("acquire", this.life, id, text, termMs, waitMs, solo);
    assert.equal(real[0], fake[0]);
    assert.equal(real[0], isUnderNothing ? -2 : blockers.length === 0 ? 1 : 0);
    if (real[0] === 1) {
      for (const [, , , , passed] of [real, fake]) (passed as string[][] | undefined)?.sort();
      this.near(real, fake);
    }
    if (real[0] !== 0) return;
    // Any entry that is in the way may be named. Dead entries that could wait and hold still count for a while.
    for (const [, , theirs, text] of [real, fake]) {
      const named = blockers.find((blocker) => blocker.entry.id === theirs);
      assert.ok(named, `${theirs} is in the way`);
      assert.deepEqual(parseRow(String(theirs), String(text), 0)?.entry, named.entry);
    }
    assert.ok(Number(real[4]) >= Number(fake[4]), "who may hold while waiting");
  }

  private async same(verb: string, ...args: (string | number)[]): Promise<void> {
    const [real, fake] = await this.tables.run(verb, ...args);
    this.near(real, fake);
  }

  /**
   * Compares two answers, and ignores the milliseconds that passed in between. The terms differ by a hundred seconds
   * and more.
   */
  private near(real: Reply, fake: Reply): void {
    const plain = (value: unknown): unknown =>
      typeof value === "number" && value > SHORT_MS ? Math.round(value / 50_000) : value;
    const [result, , ...rest] = real;
    const [fakeResult, , ...fakeRest] = fake;
    const isSince = (value: unknown): boolean => /^[12]{40} \d+$/.test(String(value));
    const strip = (values: unknown[]) => values.map((value) => (isSince(value) ? "since" : plain(value)));
    assert.deepEqual([result, ...strip(rest)], [fakeResult, ...strip(fakeRest)]);
  }

  /**
   * The entries that keep `entry` from holding, by the rule: conflicting holders, and conflicting requests that came
   * before.
   */
  private blockers(entry: LockEntry): Listed[] {
    const isBefore = (other: LockEntry): boolean =>
      other.rank < entry.rank || (other.rank === entry.rank && other.id < entry.id);
    const isLock = (line: Listed): boolean => line.state === "holding" && line.entry.owner.isClientLock;
    const isPassed = (line: Listed): boolean =>
      isLock(line) || (line.state === "waiting" && !line.entry.owner.atLocks && this.blockers(line.entry).some(isLock));
    return this.lines.filter(
      ({ entry: other, state }) =>
        !(entry.owner.atLocks && isPassed({ entry: other, state })) &&
        other.id !== entry.id &&
        other.id !== entry.under &&
        !areCompatible(other.id, entry.id) &&
        (state === "holding" || (entry.under === "" && isBefore(other))) &&
        other.targets.some((theirs) => entry.targets.some((own) => conflict(theirs, own))),
    );
  }

  /** Both tables list the same entries, each once. Holders conflict only if one is under the other, or passes it. */
  private async look(): Promise<void> {
    const count = this.random.of([3, 100]);
    const found = new Map<string, Found>();
    // Each table is listed by its own pages, because paths with only dead entries still count in the real one.
    for (let after = "-", isMore = true; isMore; ) {
      const [[paths, , last, lines]] = await this.tables.run("list", after, count);
      for (const line of lines as Found[]) found.set(line[0], line);
      after = `(${last}`;
      isMore = paths > 0;
    }
    const [, [, , , expected]] = await this.tables.run("list", "-", 1000);
    const [real, fake] = [[...found.values()], expected as Found[]].map((lines) =>
      lines.map(([id, text]) => `${id} ${text}`).sort(),
    );
    assert.deepEqual(real, fake);
    this.lines = [...found.values()].flatMap(([id, text, leftMs]) => {
      const line = parseRow(id, text, leftMs);
      return line ? [line] : [];
    });
    const holders = this.lines.filter(({ state }) => state === "holding");
    for (const { entry } of holders)
      for (const { entry: other } of holders)
        if (
          entry.id < other.id &&
          !(entry.owner.atLocks && other.owner.isClientLock) &&
          !(other.owner.atLocks && entry.owner.isClientLock) &&
          entry.under !== other.id &&
          other.under !== entry.id &&
          !areCompatible(entry.id, other.id)
        )
          for (const target of entry.targets)
            assert.ok(!other.targets.some((theirs) => conflict(theirs, target)), "two conflicting holders");
  }

  private somebody(): [LeaseId, LockEntry] {
    const known = [...this.entries.keys()];
    const isNew = known.length === 0 || (known.length < 14 && this.random.chance(0.3));
    const entry = isNew ? this.entry() : (this.entries.get(this.random.of(known)) as LockEntry);
    this.entries.set(entry.id, entry);
    if (entry.owner.atLocks) this.tables.passing.add(entry.id);
    return [entry.id, entry];
  }

  private entry(): LockEntry {
    this.count += 1;
    const { random } = this;
    if (random.chance(0.1)) return this.volumeLease();
    const holders = this.lines.filter(({ state }) => state === "holding").map(({ entry }) => entry);
    const over = holders.length > 0 && random.chance(0.2) ? random.of(holders) : undefined;
    const targets = normalised(
      Array.from({ length: random.chance(0.3) ? 1 + random.below(3) : 1 }, () => this.target(over?.targets)),
    );
    const party = random.chance(0.2) ? "party" : "";
    const kind = random.of([{}, {}, { isClientLock: true, party: "client" }, { atLocks: "pass" as const }]);
    const owner = { ...NOBODY, party, ...kind };
    const under = over?.id ?? "";
    const isAlone = soloPath({ targets, under, owner }) !== undefined && random.chance(0.7);
    return { id: this.id(isAlone ? "p" : ""), targets, rank: over ? 1 : 1 + random.below(12), under, owner };
  }

  /** The lease on the whole volume, which any replica may have. */
  private volumeLease(): LockEntry {
    const rank = 1 + this.random.below(12);
    return { id: this.id("v"), targets: [subtreeTarget("")], rank, under: "", owner: NOBODY };
  }

  private id(kind: string): LeaseId {
    return `${this.random.below(4)}.${kind}${this.count}` as LeaseId;
  }

  private target(within: readonly Target[] | undefined): Target {
    const { random } = this;
    if (within && random.chance(0.7)) return random.of(within);
    const isRoot = random.chance(0.06);
    return {
      path: (isRoot ? "" : random.of(PATHS)) as Target["path"],
      scope: isRoot || random.chance(0.35) ? "subtree" : "path",
      mode: random.chance(0.35) ? "shared" : "exclusive",
    };
  }
}

test(`${RUNS} random histories: the script in a Redis and the table in memory answer, list and notify alike`, async (t) => {
  const cleanup = Cleanup.of(t);
  const redis = await startRedis({ cleanup });
  const client = new Redis(redis.url);
  const listener = new Redis(redis.url);
  cleanup.defer(() => {
    client.disconnect();
    listener.disconnect();
  });
  const sha1 = (await client.script("LOAD", LOCK_TABLE_SCRIPT)) as string;
  for (let seed = FIRST; seed < FIRST + RUNS; seed++) {
    const tables = new TablePair(client, listener, sha1);
    await tables.begin();
    try {
      await new RandomHistory(tables, new Rng(seed)).tell();
    } catch (error) {
      throw new Error(`history ${seed}: SAFEFILE_TEST_LOCK_FIRST=${seed} SAFEFILE_TEST_LOCK_RUNS=1`, { cause: error });
    }
    await tables.end();
  }
});
