import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdir, readdir, rm } from "node:fs/promises";
import path from "node:path";
import { createInterface } from "node:readline";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { Config } from "../config/config.js";
import { EXIT_CUT_OFF, EXIT_FAILED, EXIT_LEFT, EXIT_UNAVAILABLE } from "../model/exit-codes.js";
import { onStopSignals } from "../model/stop-signals.js";
import { LINES_DROPPED, LogOutput } from "../monitoring/telemetry/log-output.js";
import { heapLimitFor, NODE_ARGUMENTS, nodeVariables, REPLICA_MAIN } from "../node-arguments.js";
import { isFull } from "../volume/reserve/reserve-use.js";
import { end, ended } from "./child.js";
import { jsonFields } from "./json-fields.js";
import { tryPort } from "./port.js";
import type { RunFile } from "./run-file.js";
import { StartError } from "./start-error.js";

/** The supervisor gives up after more than this many restarts per replica within `RESTARTS_WINDOW_MS`. */
const RESTARTS_MAX = 5;
const RESTARTS_WINDOW_MS = 60_000;
/** The most attempts to start Redis. An attempt can fail because another process takes the chosen port first. */
const REDIS_STARTS_MAX = 5;
/** How long to wait for Redis to become ready. Loading a large append-only file takes a while. */
const REDIS_READY_MS_MAX = 60_000;
const REDIS_STOP_MS_MAX = 10_000;
/** The time that a stopping replica gets on top of its configured drain times, before it is killed with SIGKILL. */
const REPLICA_STOP_MS_MORE = 5_000;
const REDIS_OUTPUT_CHARS_MAX = 4_096;
/** What Redis logs before it ends because its files are damaged, or one of them is missing. */
const REDIS_DAMAGED = /reading the (append only|AOF)|AOF (manifest|file)|append log file|RDB|loading (the )?DB/i;
/** What Redis logs when the disk is full. It ends then, because it cannot flush a write. */
const REDIS_FULL = /No space left on device|[Qq]uota exceeded|Short write while writing to the AOF/;
const LEVELS = { silent: 100, fatal: 60, error: 50, warn: 40, info: 30, debug: 20 } as const;

/** A replica that serves. */
export interface ReadyReplica {
  /** The first of its addresses. */
  readonly address: string;
  readonly pid: number;
  readonly consoleUrl: string | undefined;
}

/** The extra options of `safefile-server dev`. In that mode, a replica is restarted even after a graceful shutdown. */
export interface DevCluster {
  /** For each replica, the variables in which it differs from this process. */
  readonly replicas: readonly NodeJS.ProcessEnv[];
  /** When this resolves, the cluster shuts down as it would after SIGTERM. */
  readonly until: Promise<unknown> | undefined;
  onSpawned(child: ChildProcess): void;
}

/** The supervisor's state for one replica. It is kept when the replica's process is restarted. */
interface Supervised {
  readonly name: string;
  readonly variables: NodeJS.ProcessEnv;
  child?: ChildProcess;
  /** The replica's addresses, set when it first becomes ready. */
  listen?: string;
  consoleUrl?: string;
}

/** What `supervise` runs: a private Redis, and either one replica or the replicas of a development cluster. */
export interface SupervisedRun {
  readonly config: Config;
  readonly volume: string;
  /** The directory for the files of Redis. */
  readonly state: string;
  readonly runFile: RunFile;
  readonly redisProgram: string;
  readonly dev?: DevCluster | undefined;
  /** Where notices go. */
  readonly notices: NodeJS.WritableStream;
  /** What to print on stdout when all replicas are ready. */
  invitation(first: ReadyReplica, all: readonly ReadyReplica[]): string;
}

/** Keeps Redis and the replicas running until a signal comes or a replica ends for good. Then ends this process. */
export async function supervise(run: SupervisedRun): Promise<void> {
  const log: LogOutput = new LogOutput(process.stderr, (dropped) => {
    log.write(`${new Date().toISOString()} warn ${LINES_DROPPED} dropped=${dropped}\n`);
  });
  let leaving = false;
  const leave = (code: number, reason: string): void => {
    if (leaving) return;
    leaving = true;
    (code === 0 ? run.notices : log).write(`${reason}\n`);
    void supervisor.stop().then((inOrder) => process.exit(code === 0 && !inOrder ? EXIT_CUT_OFF : code));
  };
  const supervisor = new Supervisor(run, log, leave);
  process.on("exit", () => supervisor.killNow()).on("exit", () => log.flushSync());
  // Ignore write errors, so that a closed terminal or pipe does not abort the graceful shutdown.
  for (const output of [process.stdout, process.stderr]) output.on("error", () => undefined);
  void run.dev?.until?.then(() => leave(0, "Stopping."));
  onStopSignals(
    () => leave(0, "Stopping."),
    () => supervisor.killNow(),
  );
  await supervisor.start().catch((error: Error) => leave(EXIT_FAILED, error.message));
}

/** Starts Redis and the replicas, restarts them when they end, and stops them. */
class Supervisor {
  /** The password of Redis. Without one, other users of this host could connect and make Redis write files. */
  readonly #password = randomBytes(32).toString("hex");
  #stopping = false;
  /** False once the replicas have stopped. If a signal to all processes ends Redis earlier, it is started again. */
  #needsRedis = true;
  #redis: ChildProcess | undefined;
  readonly #replicas: readonly Supervised[];
  #redisPort = 0;
  /** Whether Redis runs without files, because the volume was full. */
  #isInMemory = false;
  #hasRenewedFiles = false;
  #restartsMs: number[] = [];

  constructor(
    private readonly run: SupervisedRun,
    private readonly log: LogOutput,
    private readonly leave: (code: number, reason: string) => void,
  ) {
    this.#replicas = run.dev?.replicas.map((variables, at) => ({ name: `Replica ${at + 1}`, variables })) ?? [
      { name: "The replica", variables: {} },
    ];
  }

  async start(): Promise<void> {
    await mkdir(path.join(this.run.state, "redis"), { recursive: true, mode: 0o700 }).catch((error: unknown) => {
      if (!isFull(error)) throw error;
      return this.#giveUpFiles();
    });
    for (let attempt = 1; this.#redis === undefined && !this.#stopping; attempt++) {
      this.#redisPort = await tryPort("127.0.0.1", 0);
      await this.#startRedis().catch((error: unknown) => {
        if (attempt >= REDIS_STARTS_MAX) throw error;
      });
    }
    for (const replica of this.#replicas) await this.#startReplica(replica);
  }

  /**
   * Stops the replicas and then Redis, because the replicas use Redis until they exit. Returns whether every replica
   * that had become ready exited with code 0.
   */
  async stop(): Promise<boolean> {
    this.#stopping = true;
    const msMax = this.run.config.drainMs * 2 + this.run.config.drainGraceMs + REPLICA_STOP_MS_MORE;
    await Promise.all(this.#replicas.map(({ child }) => end(child, msMax)));
    this.#needsRedis = false;
    await end(this.#redis, REDIS_STOP_MS_MAX);
    this.run.runFile.release();
    return this.#replicas.every(({ listen, child }) => listen === undefined || child?.exitCode === 0);
  }

  killNow(): void {
    this.#needsRedis = false;
    for (const { child } of this.#replicas) child?.kill("SIGKILL");
    this.#redis?.kill("SIGKILL");
  }

  #register(child: ChildProcess): void {
    this.run.dev?.onSpawned(child);
    this.run.runFile.add(child);
  }

  async #startRedis(): Promise<void> {
    if (!this.#needsRedis) return;
    const dir = path.join(this.run.state, "redis");
    const durable = ["--appendonly", this.#isInMemory ? "no" : "yes", "--appendfsync", "always", "--save", ""];
    // Save memory by letting Redis use its compact hash encoding for values of up to 128 bytes instead of 64. Redis 7
    // renamed the option to hash-max-listpack-value, but the old name works in all versions.
    const compact = ["--hash-max-ziplist-value", "128"];
    const child = spawn(
      this.run.redisProgram,
      [
        // "-" makes Redis read settings from stdin. The password goes there, since arguments are visible to all users.
        "-",
        "--bind",
        "127.0.0.1",
        "--port",
        String(this.#redisPort),
        "--daemonize",
        "no",
        ...durable,
        ...compact,
      ],
      // `detached` gives Redis its own process group. Otherwise Ctrl-C would stop Redis at once, while the replicas
      // still need it to shut down.
      { cwd: this.#isInMemory ? this.run.state : dir, detached: true, argv0: "redis-server" },
    );
    // Ignore a write error: it means that Redis has exited early, which is reported below.
    child.stdin.on("error", () => undefined).end(`requirepass ${this.#password}\n`);
    this.#redis = child;
    this.#register(child);
    let output = "";
    const ready = new Promise<"ready">((resolve) => {
      const keep = (chunk: Buffer) => {
        output = (output + chunk.toString()).slice(-REDIS_OUTPUT_CHARS_MAX);
        if (output.includes("Ready to accept connections")) resolve("ready");
      };
      child.stdout?.on("data", keep);
      child.stderr?.on("data", keep);
    });
    const late = sleep(REDIS_READY_MS_MAX, "It was not ready in time.", { ref: false });
    // Resolves, once Redis has ended, with whether it logged a full disk. It waits for the end of stdout and not for
    // the exit event, because the last output may arrive after that event.
    const foundNoSpace = finished(child.stdout)
      .catch(() => undefined)
      .then(() => !this.#isInMemory && REDIS_FULL.test(output));
    const again = async (): Promise<void> => {
      if (await foundNoSpace) await this.#giveUpFiles();
      await this.#startRedis();
    };
    const first = await Promise.race([ready, ended(child), late]);
    if (first === "ready") {
      void ended(child).then(() => this.#needsRedis && this.#again("Redis", again));
      return;
    }
    await end(child, 0);
    this.#redis = undefined;
    if (!this.#needsRedis) return;
    if (child.pid !== undefined && (await foundNoSpace)) return await again();
    if (child.pid !== undefined && !this.#hasRenewedFiles && REDIS_DAMAGED.test(output)) {
      this.#hasRenewedFiles = true;
      this.#say("The files of Redis are damaged. It starts without them, and the index is rebuilt from the volume.");
      await this.#removeFiles();
      return await this.#startRedis();
    }
    throw new StartError(
      `Redis did not start (${child.spawnfile}). If its files are damaged, delete ${dir}: the replica rebuilds them ` +
        `from the volume.\n${first}\n${output}`,
    );
  }

  /**
   * Makes Redis run without persistence from its next start, because the volume is full. Redis must keep running, so
   * that users can still read files and delete them to free space (I20). Its files are dispensable, because its data
   * can be rebuilt from the volume (I8).
   */
  async #giveUpFiles(): Promise<void> {
    this.#isInMemory = true;
    this.#say("The volume is full. Redis goes on without its files until the next start, and the index is rebuilt.");
    // Remove the files, so that a later start does not load their stale data.
    await this.#removeFiles();
  }

  async #removeFiles(): Promise<void> {
    const dir = path.join(this.run.state, "redis");
    for (const name of await readdir(dir).catch(() => []))
      await rm(path.join(dir, name), { recursive: true, force: true });
  }

  /** Restarts a process that has ended, unless that happened too often. */
  #again(what: string, start: () => Promise<void>): void {
    const nowMs = performance.now();
    this.#restartsMs = this.#restartsMs.filter((atMs) => nowMs - atMs < RESTARTS_WINDOW_MS);
    if (this.#restartsMs.push(nowMs) > RESTARTS_MAX * this.#replicas.length) {
      this.leave(EXIT_FAILED, `${what} ended again and again.`);
      return;
    }
    this.#say(`${what} ended; starting it again.`);
    start().catch((error: Error) => this.leave(EXIT_FAILED, error.message));
  }

  async #startReplica(replica: Supervised): Promise<void> {
    if (this.#stopping) return;
    const { config, dev } = this.run;
    const url = `redis://:${this.#password}@127.0.0.1:${this.#redisPort}`;
    const child = spawn(process.execPath, [...NODE_ARGUMENTS, ...heapLimitFor(config), REPLICA_MAIN], {
      // Give the replica its own process group, so that only the supervisor answers the terminal's signals.
      detached: true,
      stdio: ["ignore", "pipe", "inherit"],
      env: {
        ...process.env,
        ...nodeVariables(config),
        ...replica.variables,
        SAFEFILE_VOLUME_ROOT: this.run.volume,
        SAFEFILE_REDIS_URLS: url,
        SAFEFILE_INDEX_URL: url,
        // The replica must log at level info or lower, because the supervisor waits for its info message "ready".
        // `#logged` applies the user's log level before it prints a line.
        SAFEFILE_LOG_LEVEL: config.logLevel === "debug" ? "debug" : "info",
        // A restarted replica keeps its ports, because clients know them.
        ...(replica.listen && { SAFEFILE_LISTEN: replica.listen }),
        ...(replica.consoleUrl &&
          config.consoleListen?.endsWith(":0") && {
            SAFEFILE_CONSOLE_LISTEN: config.consoleListen.replace(/0$/, new URL(replica.consoleUrl).port),
          }),
      },
    });
    replica.child = child;
    this.#register(child);
    const lines = createInterface({ input: child.stdout! }).on("line", (line) => this.#logged(replica, line));
    // Also wait for the end of the output, since its last line says why the replica ended.
    void Promise.all([ended(child), once(lines, "close")]).then(([exit]) => {
      if (this.#stopping) return;
      const isDrained = child.exitCode === 0 || child.exitCode === EXIT_CUT_OFF;
      // The failure of a first start goes to whoever has started the server.
      const mayPass = child.exitCode === EXIT_UNAVAILABLE && replica.listen !== undefined;
      if (child.exitCode === EXIT_LEFT || child.signalCode !== null || mayPass || (dev && isDrained))
        this.#again(replica.name, () => this.#startReplica(replica));
      else this.leave(child.exitCode ?? EXIT_FAILED, `${replica.name} ended with ${exit}.`);
    });
  }

  #ready(replica: Supervised, addresses: string): void {
    if (replica.listen !== undefined) {
      this.#say(this.run.dev ? `${replica.name} is ready again, as process ${replica.child?.pid}.` : "Ready again.");
      return;
    }
    replica.listen = addresses;
    const all = this.#replicas.flatMap(({ listen, child, consoleUrl }) =>
      listen === undefined ? [] : { address: listen.split(",")[0]!, pid: child!.pid!, consoleUrl },
    );
    if (all.length === this.#replicas.length) process.stdout.write(`${this.run.invitation(all[0]!, all)}\n`);
  }

  #logged(replica: Supervised, line: string): void {
    const { level, time, msg, pid, hostname, ...rest } = jsonFields(line);
    if (typeof level !== "number") {
      this.#say(line);
      return;
    }
    if (msg === "the console listens") replica.consoleUrl = String(rest.url);
    if (msg === "ready" && typeof rest.address === "string") this.#ready(replica, rest.address);
    else if (rest.unprotected === true && !this.run.dev) this.#say(String(msg));
    else if (level >= LEVELS[this.run.config.logLevel]) {
      const facts = Object.entries(rest).map(([key, value]) => ` ${key}=${JSON.stringify(value)}`);
      if (this.run.dev) facts.push(` (${replica.name})`);
      const name = Object.entries(LEVELS).find((each) => each[1] <= level)?.[0];
      this.log.write(`${new Date(Number(time)).toISOString()} ${name} ${String(msg)}${facts.join("")}\n`);
    }
  }

  #say(text: string): void {
    this.run.notices.write(`${text}\n`);
  }
}
