import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { mock } from "node:test";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import type { OperationRecord } from "../../services/model/record.js";
import type { Handle, Name, Volume } from "../../services/volume/volume.js";
import type { Core, Tamper } from "../support/core.js";

const CHANGES = ["create", "createWith", "link", "rename", "unlink", "makeDirectory", "removeDirectory"] as const;
/** The reads that no client answers from its cache. */
const READS = [
  "list",
  "isThere",
  "listLive",
  "refresh",
  "hold",
  "openRead",
  "openFollowed",
  "readPiece",
  "readSmall",
] as const;
const OTHERS = [
  "stat",
  "find",
  "peek",
  "locate",
  "locateWithParents",
  "dryRun",
  "rights",
  "extended",
  "syncDirectory",
] as const;

export interface Cost {
  /** Requests that change or flush something on the volume, also after the answer. */
  changes: number;
  /** How many of those wait for each other before the answer. */
  chain: number;
  /** Renames across directories, each of which locks the whole mount. */
  across: number;
  reads: number;
  /** Commands to Redis, also after the answer. */
  redis: number;
  /** How many round trips to Redis end before the answer. */
  redisChain: number;
}

/**
 * Counts the requests of one piece of work, without a clock. It holds each change of the volume back until the work can
 * do nothing else, and then lets all that wait go as one round. The number of rounds is the longest chain.
 */
export class RequestMeter {
  readonly cost: Cost = { changes: 0, chain: 0, across: 0, reads: 0, redis: 0, redisChain: 0 };
  /** The changes of each round, for a failure's message. */
  readonly rounds: string[] = [];
  /** The directories below `.safefile/` in which a name has changed. */
  readonly locked = new Set<string>();
  private readonly held: { readonly line: string; go(): void }[] = [];
  private running = 0;
  private atRedis = 0;
  private renames = 0;
  private isAnswered = false;

  /** `tamper` is that of `core`, and `root` its volume. On NFS, the kernel must have counted the same renames. */
  static async of(core: Core, tamper: Tamper, root: string, work: () => Promise<unknown>): Promise<RequestMeter> {
    const settled = () => core.batons.kept.late.all().then(core.announced);
    await settled();
    // On a slow machine, the kept leases of earlier work would end during each run, and count as its commands.
    await core.leases.quiet(AbortSignal.timeout(5_000));
    const meter = new RequestMeter();
    const before = nfsRenames(root);
    using _attached = meter.attach(core, tamper);
    await meter.run(work);
    await settled();
    // The client adds a rename within its directory when it unlinks the open staged name of a new file.
    if (before !== undefined)
      assert([0, 1].includes((nfsRenames(root) ?? 0) - before - meter.renames), "renames of NFS");
    return meter;
  }

  private async run(work: () => Promise<unknown>): Promise<void> {
    const answer = Promise.allSettled([work()]).finally(() => {
      this.isAnswered = true;
    });
    for (let idleTurns = 0; !this.isAnswered; await (idleTurns > 0 ? setImmediate() : sleep(1))) {
      idleTurns = this.running > 0 || this.held.length === 0 ? 0 : idleTurns + 1;
      // The work may give up a turn of the event loop between two steps.
      if (idleTurns > 2) this.cost.chain = this.rounds.push(this.release());
    }
    this.release();
    const [result] = await answer;
    if (result.status === "rejected") throw result.reason;
  }

  private release(): string {
    const round = this.held.splice(0);
    for (const { go } of round) go();
    return round.map(({ line }) => line).join(", ");
  }

  private attach({ journals }: Core, tamper: Tamper): Disposable {
    const attached = new DisposableStack();
    const wrap = (call: keyof Tamper, around: (make: () => Promise<unknown>, values: unknown[]) => unknown) => {
      const wrapped = (real: Volume, ...values: unknown[]) =>
        around(() => Reflect.apply(Reflect.get(real, call) as () => unknown, real, values), values);
      Reflect.set(tamper, call, wrapped);
      attached.defer(() => Reflect.deleteProperty(tamper, call));
    };
    for (const call of CHANGES) wrap(call, (make, values) => this.changeName(call, values as [Name, Name], make));
    for (const call of OTHERS) wrap(call, (make) => this.track(make()));
    for (const call of READS)
      wrap(call, (make) => {
        this.cost.reads += 1;
        return this.track(make());
      });
    const append = journals.append.bind(journals);
    const { sendCommand } = Redis.prototype;
    const onCommand = this.onCommand.bind(this);
    const mocks = [
      mock.method(journals, "append", (...all: OperationRecord[]) => this.change("journal", () => append(...all))),
      mock.method(Redis.prototype, "sendCommand", function (this: Redis, ...values: Parameters<typeof sendCommand>) {
        void onCommand(values[0].promise);
        return sendCommand.apply(this, values);
      }),
    ];
    for (const each of mocks) attached.defer(() => each.mock.restore());
    return attached;
  }

  private async onCommand(reply: Promise<unknown>): Promise<void> {
    this.cost.redis += 1;
    this.atRedis += 1;
    await this.track(reply).catch(() => undefined);
    if (--this.atRedis === 0 && !this.isAnswered) this.cost.redisChain += 1;
  }

  private async changeName(call: string, [first, second]: [Name, Name], make: () => Promise<unknown>) {
    const names = call === "rename" ? [first, second] : [call === "link" ? second : first];
    for (const { controlPath } of names) if (controlPath) this.locked.add(dirname(controlPath));
    this.renames += Number(call === "rename");
    this.cost.across += Number(call === "rename" && dirname(first.at) !== dirname(second.at));
    const made = await this.change(`${call} ${first.controlPath?.split("/")[0] ?? "live"}`, make);
    if (call === "create") this.watch(made as Handle);
    return made;
  }

  private watch(file: Handle): void {
    const [fill, sync, stat] = [file.fill.bind(file), file.sync.bind(file), file.stat.bind(file)];
    file.fill = (...values) => this.change("fill", () => fill(...values));
    file.sync = () => this.change("flush", sync);
    file.stat = () => this.track(stat());
  }

  private async change<T>(line: string, make: () => Promise<T>): Promise<T> {
    this.cost.changes += 1;
    if (!this.isAnswered) await new Promise<void>((go) => this.held.push({ line, go }));
    return await this.track(make());
  }

  private track<T>(call: Promise<T>): Promise<T> {
    this.running += 1;
    return call.finally(() => {
      this.running -= 1;
    });
  }
}

/** How many renames the kernel has sent for the NFS mount that holds `root`; undefined on another file system. */
function nfsRenames(root: string): number | undefined {
  const mounts = readFileSync("/proc/self/mountstats", "utf8").split(/^device /m);
  const own = mounts.find((text) => text.includes(` mounted on ${dirname(root)} with fstype nfs`));
  return own === undefined ? undefined : Number(/^\s+RENAME: (\d+)/m.exec(own)?.[1]);
}
