import assert from "node:assert/strict";
import { chown, mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { SafefileClient } from "@safefile/client";
import type { Cleanup } from "../support/cleanup.js";
import { IS_ROOT, ORDINARY_USER } from "../support/ordinary-user.js";
import { type OtlpSink, startOtlpSink } from "../support/otlp.js";
import { type Redis, startRedis } from "../support/redis.js";
import { type Replica, type ReplicaOptions, startReplica } from "../support/replica.js";
import { type Cell, removableDirectory } from "./cell.js";
import { CommandPool } from "./command-pool.js";

/** The callers, each with a token and in this group. */
export const CALLERS = { admin: "admins", alice: "staff", guest: "guests" } as const;
export type Caller = keyof typeof CALLERS;

const POLICIES = `
@id("admins")
permit (principal in Safefile::Group::"admins", action, resource);

@id("staff")
permit (principal in Safefile::Group::"staff", action, resource)
unless { action == Safefile::Action::"administer" };

@id("guests")
permit (principal in Safefile::Group::"guests", action == Safefile::Action::"read", resource in Safefile::Path::"public");
`;

/** The longest that a command or a start of a replica may take. It only ends what hangs. */
const STEP_MS_MAX = 300_000;
const WARNINGS_MAX = 10;

/**
 * The installation that the tour visits: Redis, a mirror, tokens, policies, and a replica on each mount of the cell.
 */
export class Stage {
  /** The present replica of each host. */
  readonly replicas: Replica[] = [];
  /** The commands that have done their work, as `snapshot create` or `safefile-server repair`. */
  readonly commandsRun = new Set<string>();
  readonly slowness: number;
  readonly stepMsMax: number;
  /** The user of replicas, commands and other programs. */
  readonly uid: number;
  readonly commands: CommandPool;
  private readonly started: Replica[] = [];

  private constructor(
    readonly cleanup: Cleanup,
    readonly cell: Cell,
    /** A local directory, for settings, the mirror and local trees. */
    readonly home: string,
    /** A directory on the cell's file system, as each host sees it. The volume lies in it. */
    readonly shares: readonly string[],
    readonly redis: Redis,
    readonly traces: OtlpSink,
  ) {
    this.slowness = cell.slowness ?? 1;
    this.stepMsMax = STEP_MS_MAX * this.slowness;
    this.uid = ORDINARY_USER.uid;
    this.commands = new CommandPool(cleanup, this.uid);
  }

  /** Prepares all but the tokens and the replicas. */
  static async build(cleanup: Cleanup, cell: Cell): Promise<Stage> {
    const share = path.basename(await mkdtemp(`${cell.mounts[0]}/tour-`));
    const shares = cell.mounts.map((mount) => `${mount}/${share}`);
    const home = await removableDirectory(cleanup);
    const stage = new Stage(
      cleanup,
      cell,
      home,
      shares,
      await startRedis({ cleanup }),
      await startOtlpSink({ cleanup }),
    );
    for (const each of [home, `${home}/mirror`, shares[0]!, stage.root(0), stage.historyRoot(0)])
      await stage.makeDirectory(each);
    await writeFile(stage.policyFile, POLICIES);
    return stage;
  }

  get hostCount(): number {
    return this.shares.length;
  }

  get policyFile(): string {
    return `${this.home}/policies.cedar`;
  }

  get identityFile(): string {
    return `${this.home}/identities.yaml`;
  }

  get mirrorUrl(): string {
    return `file://${this.home}/mirror`;
  }

  /** The options that the command needs on a slow machine. */
  get patience(): string[] {
    return this.slowness > 1 ? ["--timeout", `${this.stepMsMax}ms`] : [];
  }

  tokenFile(caller: Caller): string {
    return `${this.home}/${caller}.token`;
  }

  /** The volume, as this host sees it. */
  root(host: number): string {
    return `${this.shares[host]}/volume`;
  }

  /** Where the history lies in a cell with a history root. Other cells move it there, and back. */
  historyRoot(host: number): string {
    if (this.cell.isTight) return `${this.home}/history`;
    const { mounts, historyMounts = mounts } = this.cell;
    return `${historyMounts[host]}/${path.basename(this.shares[host]!)}-history`;
  }

  /** The words that name the volume to `safefile-server`. */
  rootWords(host: number): string[] {
    return [this.root(host), ...(this.cell.historyMounts ? ["--history", this.historyRoot(host)] : [])];
  }

  /** Makes a directory that belongs to the user of the replicas. */
  async makeDirectory(directory: string): Promise<void> {
    await mkdir(directory, { recursive: true });
    if (IS_ROOT) await chown(directory, this.uid, this.uid);
  }

  async startReplicas(): Promise<void> {
    const configOf = (host: number) => ({
      mirrorUrl: this.mirrorUrl,
      ...(this.cell.historyMounts && { historyRoot: this.historyRoot(host) }),
    });
    // The check of completeness needs every span, however long the test takes to accept them.
    const patient = { OTEL_BSP_MAX_QUEUE_SIZE: "100000", OTEL_EXPORTER_OTLP_TIMEOUT: String(this.stepMsMax) };
    const env = { ...this.traces.env, ...patient, OTEL_BSP_SCHEDULE_DELAY: "500" };
    for (let host = 0; host < this.hostCount; host++)
      this.replicas[host] = await this.startReplica({ volume: this.root(host), config: configOf(host), env });
  }

  async startReplica(options: Pick<ReplicaOptions, "volume" | "config" | "env" | "main">): Promise<Replica> {
    const { cleanup, identityFile, policyFile, uid } = this;
    const replica = await startReplica({
      ...options,
      cleanup,
      redis: [this.redis.url],
      config: { identityFile, policyFile, ...this.cell.config, ...options.config },
      readyMsMax: this.stepMsMax,
      uid,
    });
    this.started.push(replica);
    return replica;
  }

  /** Stops a replica as a supervisor does. It must end in order. */
  async stop(replica: Replica): Promise<void> {
    replica.signal("SIGTERM");
    assert.deepEqual(await replica.exited, { code: 0, signal: null });
  }

  /** A client with the defaults that a program gets. */
  async client(caller: Caller, { address }: Replica): Promise<SafefileClient> {
    const token = (await readFile(this.tokenFile(caller), "utf8")).trim();
    const client = new SafefileClient({ address, token, ...(this.slowness > 1 && { deadlineMs: this.stepMsMax }) });
    this.cleanup.defer(() => client.close());
    return client;
  }

  /** The newest warnings and errors that the replicas have logged since that time, without repetitions. */
  warnings(sinceMs: number): string[] {
    return this.started.flatMap((replica) => {
      const lines = replica.logs().match(/^\{"level":[456]0.*$/gm) ?? [];
      const recent = lines.filter((line) => JSON.parse(line).time >= sinceMs);
      const distinct = new Map(recent.map((line) => [line.replace(/\d+/g, ""), line]));
      return [...distinct.values()].slice(-WARNINGS_MAX).map((line) => `${replica.address}: ${line}`);
    });
  }
}
