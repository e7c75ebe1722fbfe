import assert from "node:assert/strict";
import type { Simulation } from "./cluster.js";
import { FileInode } from "./inode.js";
import { LINK, PATHS } from "./paths.js";

/** The faults. Each must happen in a run of many seeds, or the run proves little. */
export const HAPPENINGS = [
  "kill",
  "kill during start",
  "pause",
  "power cut",
  "power cut during replay",
  "Redis flushed",
  "Redis out of reach",
  "server of the index away",
  "replica cut off from the index",
  "server back with old data",
  "answer of Redis lost",
  "leases lost early",
  "volume full",
  "read failed",
  "flush failed",
  "reply lost",
  "open file dropped",
  "outside write",
  "outside delete",
  "time jumped",
] as const;
export type Happening = (typeof HAPPENINGS)[number];

/** After this many steps no new fault happens, so that a run ends. */
const FAULT_STEPS_MAX = 1000;
/**
 * A run with compaction, or with several Redis servers, has this many times as many steps, over which its faults are
 * spread.
 */
const COMPACTING_STRETCH = 6;
const CUTS_MAX = 3;

/** The probability of each kind of fault, for each step or call. The seed decides which kinds a run has. */
interface Chances {
  readonly kill: number;
  readonly pause: number;
  readonly cut: number;
  readonly flush: number;
  readonly unreachable: number;
  readonly lostAnswer: number;
  readonly leases: number;
  readonly full: number;
  readonly read: number;
  readonly sync: number;
  readonly reply: number;
  readonly outside: number;
  readonly jump: number;
}

/** Causes the faults of a simulation, as its seed decides. */
export class FaultInjector {
  private readonly chances: Chances;
  private readonly stretch: number;

  constructor(private readonly world: Simulation) {
    this.stretch = world.compacts || world.redis.areSeveral ? COMPACTING_STRETCH : 1;
    const upTo = (most: number): number => (world.random() * most) / this.stretch;
    const some = (most: number): number => (world.chance(0.45) ? upTo(most) : 0);
    this.chances = {
      kill: some(0.006),
      pause: some(0.01),
      cut: world.chance(0.6) ? upTo(0.005) : 0,
      flush: some(0.003),
      unreachable: some(0.002),
      lostAnswer: some(0.03),
      leases: some(0.01),
      full: some(0.003),
      read: world.chance(0.2) ? upTo(0.01) : 0,
      sync: world.chance(0.3) ? upTo(0.02) : 0,
      reply: world.kind === "network" ? some(0.05) * this.stretch : 0,
      outside: some(0.01),
      jump: some(0.01),
    };
  }

  private get isStormy(): boolean {
    return !this.world.isCalm && this.world.scheduler.steps < FAULT_STEPS_MAX * this.stretch;
  }

  /** Decides whether a fault of this kind happens now. `share` makes it rarer. */
  strikes(kind: keyof Chances, what: Happening, share = 1): boolean {
    const chance = this.chances[kind] * share;
    if (!this.isStormy || chance === 0 || !this.world.chance(chance)) return false;
    this.world.happen(what);
    return true;
  }

  /** Causes the faults of this step. */
  disturb(): void {
    if (!this.isStormy) return;
    const { chances } = this;
    this.world.redis.disturb();
    if (this.world.chance(chances.kill)) {
      const victim = this.world.alive.length > 0 ? this.world.pick(this.world.alive) : undefined;
      if (victim) {
        this.world.happen("kill");
        if (!victim.isServing) this.world.happen("kill during start");
        this.world.kill(victim);
      }
    }
    if (this.world.chance(chances.pause)) this.pause();
    if (this.world.boots <= CUTS_MAX && this.world.chance(chances.cut)) this.cut();
    if (this.strikes("flush", "Redis flushed")) this.world.redis.flush();
    if (this.strikes("leases", "leases lost early")) this.world.redis.loseLeases();
    if (!this.world.isRedisAway && this.strikes("unreachable", "Redis out of reach")) {
      this.world.isRedisAway = true;
      this.world.later(this.world.random() * 3000, () => {
        this.world.isRedisAway = false;
      });
    }
    if (!this.world.disk.isFull && this.strikes("full", "volume full")) {
      const { disk } = this.world.historyDisk && this.world.chance(0.5) ? this.world.historyDisk : this.world;
      disk.isFull = true;
      this.world.later(this.world.random() * 2000, () => {
        disk.isFull = false;
      });
    }
    if (this.world.chance(chances.outside)) this.changeFromOutside();
    if (this.strikes("jump", "time jumped")) this.world.scheduler.jump();
  }

  private pause(): void {
    const running = this.world.alive.filter(({ ground }) => ground.actor.state === "running");
    if (running.length === 0) return;
    const { actor } = this.world.pick(running).ground;
    this.world.happen("pause");
    actor.state = "paused";
    this.world.later(this.world.chance(0.5) ? this.world.random() * 300 : this.world.random() * 10_000, () => {
      if (actor.state === "paused") actor.state = "running";
    });
  }

  /** Cuts the power of all hosts. They start again a little later. */
  cut(): void {
    if (this.world.historyDisk?.cut() === "history") return;
    this.world.happen("power cut");
    if (
      this.world.kind === "local" &&
      this.world.alive.some(({ isServing, engine }) => !isServing && engine) &&
      this.world.boots > 1
    )
      this.world.happen("power cut during replay");
    for (const replica of this.world.alive) this.world.kill(replica);
    this.world.boots += 1;
    const after = this.world.disk.powerCut(this.world.random, this.world.kind === "network");
    this.world.disk = after;
    this.world.ledger.cut();
    this.world.watch();
    this.judgeUnrecovered();
    // Content that another program wrote without a sync may be torn. Content that the service published must not be.
    for (const path of PATHS) {
      if (!this.world.ledger.touched.has(path)) continue;
      const content = this.world.live(path);
      // The replay of a log does not repeat another program's rename that the cut has undone.
      if (content === undefined || this.world.logs || !this.world.ledger.isWhole(path, content))
        this.world.ledger.fromOutside(path, content);
    }
    if (this.world.chance(0.3)) this.world.redis.flush();
    if (this.world.isCalm) return;
    for (const slot of this.world.slots.keys())
      this.world.later(1 + this.world.random() * 500, () => this.restart(slot));
  }

  /**
   * Checks what other programs read before any replica has started. Where names are kept in order, each file must be
   * whole, in whatever version.
   */
  private judgeUnrecovered(): void {
    const { kind, flavour, ledger } = this.world;
    if (kind === "local" && flavour !== "ordered") return;
    for (const path of PATHS) {
      const content = this.world.live(path);
      // The names may be those of a file that another program wrote without a sync.
      if (content === undefined || ledger.isWhole(path, content) || ledger.wasOutside(path)) continue;
      if (this.world.liveWrites.explains(content)) continue;
      assert.fail(`I2: after a power cut ${path} holds a part of a file: ${JSON.stringify(content.slice(0, 60))}`);
    }
  }

  private restart(slot: number): void {
    if (!this.world.isCalm && !this.world.slots[slot]?.isAlive) this.world.start(slot);
  }

  private changeFromOutside(): void {
    const path = this.world.pick(PATHS);
    const parts = path.split("/");
    const name = parts.pop() as string;
    try {
      const directory = this.world.disk.walk(this.world.disk.root, parts);
      const found = directory.entries.get(name);
      if (found && this.world.chance(0.25)) {
        this.world.happen("outside delete");
        this.world.ledger.fromOutside(path, undefined);
        this.world.disk.unlink({ directory, name });
        return;
      }
      this.world.happen("outside write");
      const isLink = this.world.chance(0.2);
      const content = `${isLink ? LINK : ""}outside ${this.world.scheduler.steps} ${"o".repeat(Math.floor(this.world.random() * 600))}`;
      this.world.ledger.fromOutside(path, content);
      // The ledger cannot judge a read of a file that is rewritten during an append in place.
      if (
        !isLink &&
        found instanceof FileInode &&
        found.appenders === 0 &&
        !found.awaitsAppend &&
        this.world.chance(0.3)
      ) {
        if (this.world.moves) this.world.ledger.inPlace.add(content);
        found.resize(0);
        found.write(Buffer.from(content), 0);
        found.mtimeNs = this.world.disk.nowNs();
        found.ctimeNs = found.mtimeNs;
        return;
      }
      const draft = { directory: this.world.disk.root, name: "draft" };
      if (isLink) this.world.disk.createLink(draft, Buffer.from(content));
      else this.world.disk.createFile(draft, 0o644).write(Buffer.from(content), 0);
      this.world.disk.rename(draft, { directory, name });
    } catch (error) {
      // The directory is missing, or the disk is full. Other programs meet these errors, too.
      if (!(error instanceof Error && "code" in error)) throw error;
    }
  }
}
