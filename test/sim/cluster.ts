import assert from "node:assert/strict";
import { type Config, schema } from "../../services/config/config.js";
import { isOperationId, isRedo, type OperationId } from "../../services/model/operation.js";
import { JournalCorruptError } from "../../services/storage/journal/reader.js";
import { isDamage } from "../../services/storage/protocol/heads.js";
import { withoutStaleNames } from "../../services/volume/network/stale-names.js";
import type { ProcessIdentity } from "../../services/volume/process.js";
import { volumeUser } from "../../services/volume/user.js";
import type { DurabilityError } from "../../services/volume/volume.js";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { BatonWatch } from "./baton-watch.js";
import { FakeDisk, type Flavour, failure, type LiveChange } from "./fake-disk.js";
import { FakeVolume } from "./fake-volume.js";
import { FaultInjector, type Happening } from "./fault-injector.js";
import { HistoryDisk } from "./history-disk.js";
import { textOf } from "./inode.js";
import { DroppedError, type Interference } from "./interference.js";
import { Ledger } from "./ledger.js";
import { LiveWrites } from "./live-writes.js";
import { PATHS } from "./paths.js";
import { RedisServers } from "./redis-servers.js";
import { Replica } from "./replica.js";
import { Scheduler } from "./scheduler.js";

const STEPS_MAX = 30_000;
/** The share of the seeds in which replicas compact and retire batons. Such a run is several times as long. */
const COMPACTING_SHARE = 0.05;
const HOT_DIRECTORY = /^batons\/..\/.{40}$/;
const TRACE_KEPT = 60;
const IS_VERBOSE = Boolean(process.env.SAFEFILE_SIM_VERBOSE);

/**
 * The settings of production with smaller limits, so that short runs have stored contents, full segments and dead
 * replicas.
 */
const CONFIG: Config = {
  ...schema.parse({}),
  inlineBytesMax: 400,
  segmentBytesMax: 6 * 1024,
  journalGrowBytes: 2048,
  journalReserveBytes: 1024,
  recordBytesMax: 16 * 1024,
  headsCachedMax: 64,
  leaseMs: 1500,
  volumeLeaseMs: 800,
  volumeLeaseAfterMs: 50,
  wakeUpMsMax: 100,
  lockWaitMs: 2000,
  heartbeatMs: 700,
  incarnationDeadMs: 2500,
  baseSettleMs: 100,
};

export class Violation extends Error {}

/** Replicas over one or two disks and their Redis servers, with everything that goes wrong around them. */
export class Simulation {
  readonly random: () => number;
  readonly scheduler: Scheduler;
  readonly ledger = new Ledger();
  readonly redis: RedisServers;
  readonly kind: "local" | "network";
  readonly flavour: Flavour;
  readonly happened = new Map<string, number>();
  readonly slots: (Replica | undefined)[] = [];
  disk: FakeDisk;
  readonly historyDisk: HistoryDisk | undefined;
  /** No more faults happen. */
  isCalm = false;
  isQuick = false;
  failure: unknown;
  readonly faults: FaultInjector;
  private readonly sharesNamespace: boolean;
  private readonly dead = new Set<number>();
  /** The incarnations whose journals have failed a flush. */
  private readonly unflushed = new Set<string>();
  private readonly trace: string[] = [];
  private hash = 2166136261;
  /** How often the hosts were started. */
  boots = 1;
  private pids = 0;
  isRedisAway = false;
  readonly compacts: boolean;
  /** Whether callers also move files. Then the checks of what other programs write in place are weaker. */
  readonly moves = process.env.MOVES === "1";
  /** Whether callers mostly append in place. */
  readonly logs = process.env.LOGS === "1";
  /** Whether callers' changes name a lock, which passes on meanwhile. */
  readonly leads = process.env.LOCKS === "1";
  readonly liveWrites = new LiveWrites();
  readonly batons = new BatonWatch(this);

  constructor(
    readonly seed: number,
    flavour?: Flavour,
    alwaysCompacts = false,
  ) {
    this.random = randomFrom(seed);
    this.scheduler = new Scheduler(this.random);
    this.kind = this.chance(0.8) ? "local" : "network";
    this.flavour = flavour ?? "ordered";
    this.sharesNamespace = this.chance(0.7);
    this.compacts = this.chance(COMPACTING_SHARE) || alwaysCompacts;
    this.redis = new RedisServers(this);
    this.disk = new FakeDisk(this.flavour, () => this.scheduler.nowMs);
    this.historyDisk = process.env.DISKS === "2" ? new HistoryDisk(this) : undefined;
    this.faults = new FaultInjector(this);
  }

  chance(probability: number): boolean {
    return this.random() < probability;
  }

  pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.random() * of.length)] as T;
  }

  count(what: string): void {
    this.happened.set(what, (this.happened.get(what) ?? 0) + 1);
  }

  happen(what: Happening): void {
    this.count(what);
    this.note(`*** ${what}`);
  }

  note(what: string): void {
    for (let at = 0; at < what.length; at++) this.hash = Math.imul(this.hash ^ what.charCodeAt(at), 16777619);
    if (IS_VERBOSE) process.stderr.write(`${this.scheduler.steps} ${what}\n`);
    this.trace.push(`${this.scheduler.steps} ${what}`);
    if (this.trace.length > 2 * TRACE_KEPT) this.trace.splice(0, TRACE_KEPT);
  }

  /** A hash of all steps, which is equal for equal runs. */
  get traceHash(): number {
    return this.hash >>> 0;
  }

  get lastSteps(): string {
    return this.trace.slice(-TRACE_KEPT).join("\n");
  }

  /** Starts a timer of the simulation itself, which does not end with a process. */
  later(ms: number, task: () => void): void {
    this.scheduler.current.exit(() => setTimeout(task, ms));
  }

  fail(error: unknown): void {
    this.failure ??= error;
  }

  /**
   * No fault makes a mount stale. So a file that lost its name while it was open must fail no call and no background
   * work.
   */
  judgeStale(error: unknown): void {
    for (let cause = error; cause instanceof Error; cause = cause.cause)
      if (cause instanceof DroppedError) this.fail(new Violation("a stale name has failed a reader", { cause: error }));
  }

  /** The replicas that serve now. */
  get serving(): Replica[] {
    return this.slots.filter((each): each is Replica => each?.isServing === true && each.isAlive);
  }

  get alive(): Replica[] {
    return this.slots.filter((each): each is Replica => each?.isAlive === true);
  }

  // ---------------------------------------------------------------------------------------------------- replicas

  start(slot: number): Replica {
    this.pids += 1;
    const pid = this.pids;
    const actor = this.scheduler.actor(`r${pid}`);
    const bootId = this.kind === "local" ? `boot-${this.boots}` : `boot-${this.boots}-${slot}`;
    const identity: ProcessIdentity = {
      host: this.kind === "local" ? "host" : `host-${slot}`,
      bootId,
      pidNamespace: this.sharesNamespace ? "namespace" : `namespace-${slot}`,
      pid,
      startTicks: String(pid),
    };
    let replica: Replica | undefined;
    const leave = (reason: string): void => {
      this.note(`${actor.name} leaves: ${reason}`);
      this.count("incarnation left");
      if (replica) this.kill(replica);
    };
    const interference: Interference = {
      turn: async (call, name) => {
        if (!this.isQuick) await actor.turn();
        this.note(`${actor.name} ${call} ${name}`);
        if (call === "create" && name.includes("history/packs")) this.count("pack begun");
        if ((call === "read" || call === "open") && this.faults.strikes("read", "read failed"))
          throw failure("EIO", `${call} ${name}`);
      },
      failsFlush: (name) => {
        const [, journal] = /^journal\/([^/]+)/.exec(name) ?? [];
        const fails = this.faults.strikes("sync", "flush failed", name.startsWith("journal") ? 0.3 : 1);
        if (fails && journal) this.unflushed.add(journal);
        return fails;
      },
      // The protocol handles a lost reply to a rename or link. For other calls the server remembers its answers for a
      // while.
      losesReply: (call) => (call === "rename" || call === "link") && this.faults.strikes("reply", "reply lost"),
      refusesLink: () => this.moves && this.chance(0.4),
      // NFS says ESTALE, and GlusterFS says either.
      dropsOpenFile: () => {
        this.happen("open file dropped");
        return this.chance(0.7) ? "ESTALE" : "ENOENT";
      },
      splitsListing: (name) => HOT_DIRECTORY.test(name) && this.chance(0.5),
      onDurabilityError: (error: DurabilityError) => leave(String(error.cause)),
    };
    const redisTurn = async (url: string, command: string): Promise<void> => {
      if (!this.isQuick) await actor.turn();
      this.note(`${actor.name} ${url} ${command}`);
      if (this.isRedisAway || this.redis.isAway(url, slot)) throw new Error("Connection is closed.");
    };
    const fake = new FakeVolume(this.disk, this.kind, bootId, interference);
    const tree = this.kind === "network" ? withoutStaleNames(fake) : fake;
    replica = new Replica(slot, {
      actor,
      volume: this.historyDisk?.join(tree, interference) ?? tree,
      redis: this.redis.byUrl,
      indexMoved: () => this.count("index moved"),
      redisInterference: (url) => ({
        turn: (command) => redisTurn(url, command),
        answer: () => {
          if (this.faults.strikes("lostAnswer", "answer of Redis lost")) throw new Error("Command timed out");
        },
        deliver: (message) => {
          if (actor.state !== "dead") actor.run(() => setTimeout(message, 0));
        },
        fatal: (error) => this.fail(error),
      }),
      config: CONFIG,
      compacts: this.compacts,
      identity,
      isProvenDead: (other) =>
        other.bootId === bootId && other.pidNamespace === identity.pidNamespace && this.dead.has(other.pid),
      leave,
      // Nothing removes a baton here but retirement and a power cut, after which the replay makes it again.
      batonsRepaired: (paths) => this.fail(new Violation(`the batons of ${paths.join(", ")} count as lost`)),
      warn: (what, error) => {
        // No fault here damages what was durable, so a report of damage is a false alarm. But after a failed flush a
        // survivor may count a record that only the cache has, and that a power cut then takes.
        const isTrue = error instanceof JournalCorruptError && this.unflushed.has(error.at.incarnation);
        if (error instanceof assert.AssertionError || error instanceof TypeError || (isDamage(error) && !isTrue))
          this.fail(error);
        this.judgeStale(error);
        this.historyDisk?.judge(error);
        this.count(`warned: ${what.replace(/ [0-9A-Z]{26}/, "")}`);
        this.note(`${actor.name} warns: ${what}: ${String(error)}`);
      },
    });
    this.slots[slot] = replica;
    this.note(`${actor.name} starts in slot ${slot}`);
    const started = replica;
    started.start().then(
      () => {
        this.note(`${actor.name} serves`);
        if (started.replayed) this.count("replayed after a cut");
      },
      (error: unknown) => {
        this.note(`${actor.name} does not start: ${String(error)}`);
        this.count("start failed");
        this.historyDisk?.judge(error);
        this.kill(started);
      },
    );
    return started;
  }

  /** Ends a process between two of its calls, and starts another one in its place some time later. */
  kill(replica: Replica): void {
    if (!replica.isAlive) return;
    this.note(`${replica.ground.actor.name} is dead`);
    this.dead.add(replica.ground.identity.pid);
    this.scheduler.end(replica.ground.actor);
    replica.kill();
    const { boots } = this;
    if (!this.isCalm)
      this.later(1 + this.random() * 1500, () => {
        if (boots === this.boots && !this.isCalm && this.slots[replica.slot] === replica) this.start(replica.slot);
      });
  }

  // ----------------------------------------------------------------------------------------------- observations

  /** Checks every change of a live name, and of a baton. */
  watch(): void {
    const checking =
      <T>(check: (change: T) => void) =>
      (change: T): void => {
        try {
          check(change);
        } catch (error) {
          this.fail(error);
        }
      };
    this.disk.onLiveChange = checking((change) => this.check(change));
    if (this.logs) this.disk.uid = volumeUser().uid;
    this.disk.onLiveWrite = checking((write) => {
      this.count("written in place");
      // A replay publishes without a name in committed/.
      const mayBeCommitted = this.boots > 1 || this.disk.walk(this.disk.control, ["committed"]).entries.size > 0;
      const isTouched = this.ledger.touched.has(write.path);
      // On a network volume, a late publisher may repeat its bytes in a file that another program has put there.
      if (!isTouched || this.kind === "local") this.liveWrites.see(write, mayBeCommitted, isTouched);
    });
    // An append to a file that another program has just put there is no revision, but a change from outside.
    this.disk.onLiveWritten = ({ path, content }) => {
      if (this.ledger.touched.has(path)) this.ledger.fromOutside(path, content);
    };
    this.disk.onControlChange = checking((place) => this.batons.see(place));
  }

  private check({ path, before, after, source }: LiveChange): void {
    if (!PATHS.includes(path as (typeof PATHS)[number])) return;
    if (!after) {
      const isAllowed = this.ledger.wasDeleted(path);
      assert(isAllowed, `I2: ${path} went away, and nobody deleted it`);
      return;
    }
    const content = textOf(after);
    assert(content !== undefined, `I2: ${path} became a directory`);
    this.note(`live ${path} is ${content.slice(0, 20)} from ${source}`);
    if (/\/c[^/]+$/.test(source ?? "")) {
      this.count("removed log created again");
      assert(!before && content === "" && this.ledger.wasOutside(path), `I3: an append in place has replaced ${path}`);
      this.ledger.fromOutside(path, content);
      return;
    }
    assert(this.ledger.isWhole(path, content), `I2: ${path} holds what nobody asked for: ${content.slice(0, 60)}`);
    const operation = (source ?? "").split("/").find(isOperationId);
    if (operation && source?.includes("/staging/"))
      assert(!this.ledger.isDeposed(operation), `I3: ${operation} has committed after its lock had passed on`);
    if (operation && !before && (this.kind === "network" || this.logs) && source?.includes("/staging/"))
      this.ledger.linked.add(operation);
    // The file of a move takes the place of its copy, unless a later change has come between.
    if (operation && source?.endsWith("/x")) {
      this.count("moved file followed its copy");
      assert(this.ledger.isLastPublished(path, operation), `I3: ${operation} has followed its copy too late`);
    } else if (operation && !isRedo(operation as OperationId)) this.ledger.publish(path, operation);
    else if (operation) this.ledger.touched.delete(path);
  }

  live(path: string): string | undefined {
    const parts = path.split("/");
    const name = parts.pop() as string;
    try {
      return textOf(this.disk.find({ directory: this.disk.walk(this.disk.root, parts), name }));
    } catch {
      return undefined;
    }
  }

  // ------------------------------------------------------------------------------------------------------- steps

  /** Takes steps until `isDone` returns true. */
  async until(what: string, isDone: () => boolean): Promise<void> {
    await this.scheduler.settle();
    while (!isDone()) {
      if (this.failure) throw this.failure;
      if (this.scheduler.steps > STEPS_MAX * (this.compacts || this.redis.areSeveral ? 5 : 1))
        throw new Violation(`${what} does not come to an end`);
      this.faults.disturb();
      if (!(await this.scheduler.step()) && !isDone()) throw new Violation(`nobody can go on: ${what}`);
    }
    if (this.failure) throw this.failure;
  }

  async settled<T>(what: string, work: Promise<T>): Promise<T> {
    let isDone = false;
    const end = (): void => {
      isDone = true;
    };
    work.then(end, end);
    await this.until(what, () => isDone);
    return await work;
  }

  /** Ends all replicas. */
  stop(): void {
    this.isCalm = true;
    this.isQuick = false;
    for (const replica of this.slots) if (replica) this.kill(replica);
  }

  /** Ends all faults, and wakes up paused replicas. */
  calm(): void {
    this.isCalm = true;
    this.isRedisAway = false;
    this.disk.isFull = false;
    if (this.historyDisk) this.historyDisk.disk.isFull = false;
    for (const { ground } of this.alive) if (ground.actor.state === "paused") ground.actor.state = "running";
  }
}
