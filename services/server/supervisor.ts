import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdir, readdir, rm } from "node:fs/promises";
import path from "node:path";
import { createInterface } from "node:readline";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { Config } from "../config/config.js";
import { EXIT_CUT_OFF, EXIT_FAILED, EXIT_LEFT } from "../model/exit-codes.js";
import { NODE_ARGUMENTS, nodeVariables, REPLICA_MAIN } from "../node-arguments.js";
import { isFull } from "../volume/spending.js";
import { end, ended } from "./child.js";
import { jsonFields } from "./json-fields.js";
import { tryPort } from "./port.js";
import type { RunFile } from "./run-file.js";
import { StartError } from "./start-error.js";

/** After more restarts within the window, another one will not help either. */
const RESTARTS_MAX = 5;
const RESTARTS_WINDOW_MS = 60_000;
/** Another process may take the free port before Redis does. */
const REDIS_STARTS_MAX = 5;
/** Loading a large append-only file takes a while. */
const REDIS_READY_MS_MAX = 60_000;
const REDIS_STOP_MS_MAX = 10_000;
/** How much longer a replica may take to stop than its settings allow for draining. */
const REPLICA_STOP_MS_MORE = 5_000;
const REDIS_OUTPUT_CHARS_MAX = 4_096;
/** What Redis logs before it ends because its files are damaged, or one of them is missing. */
const REDIS_DAMAGED = /reading the (append only|AOF)|AOF (manifest|file)|append log file|RDB|loading (the )?DB/i;
/** What Redis logs when its files find no room. It ends then, because it cannot flush a write. */
const REDIS_FULL = /No space left on device|[Qq]uota exceeded|Short write while writing to the AOF/;
const LEVELS = { silent: 100, fatal: 60, error: 50, warn: 40, info: 30, debug: 20 } as const;

/** One replica with a Redis of its own. */
export interface Run {
  readonly config: Config;
  readonly volume: string;
  /** The directory for the files of Redis. */
  readonly state: string;
  readonly runFile: RunFile;
  readonly redisProgram: string;
  /** What to print when the replica is ready. */
  invitation(address: string): string;
}

/** Keeps Redis and the replica running until a signal comes or the replica ends for good. Then ends this process. */
export async function supervise(run: Run): Promise<void> {
  let leaving = false;
  const leave = (code: number, reason: string): void => {
    if (leaving) return;
    leaving = true;
    (code === 0 ? process.stdout : process.stderr).write(`${reason}\n`);
    void supervisor.stop().then((inOrder) => process.exit(code === 0 && !inOrder ? EXIT_CUT_OFF : code));
  };
  const supervisor = new Supervisor(run, leave);
  process.on("exit", () => supervisor.killNow());
  // A closed terminal or pipe must not cut the drain short.
  for (const output of [process.stdout, process.stderr]) output.on("error", () => undefined);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => {
      // A second signal means that the user does not want to wait.
      if (leaving) supervisor.killNow();
      leave(0, "Stopping.");
    });
  await supervisor.start().catch((error: Error) => leave(EXIT_FAILED, error.message));
}

/** Starts Redis and the replica, restarts them when they end, and stops them. */
class Supervisor {
  /** Other users of this host can reach the port of Redis, and Redis can write files. */
  readonly #password = randomBytes(32).toString("hex");
  #stopping = false;
  #redis: ChildProcess | undefined;
  #replica: ChildProcess | undefined;
  #redisPort = 0;
  /** Whether Redis runs without files, because the volume was full. */
  #isInMemory = false;
  #hasRenewedFiles = false;
  #address: string | undefined;
  #restartsMs: number[] = [];

  constructor(
    private readonly run: Run,
    private readonly leave: (code: number, reason: string) => void,
  ) {}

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
    await this.#startReplica();
  }

  /** Stops the replica first, because it writes to Redis until it has ended. Returns whether it ended in order. */
  async stop(): Promise<boolean> {
    this.#stopping = true;
    await end(this.#replica, this.run.config.drainMs * 2 + this.run.config.drainGraceMs + REPLICA_STOP_MS_MORE);
    await end(this.#redis, REDIS_STOP_MS_MAX);
    this.run.runFile.release();
    return this.#address === undefined || this.#replica?.exitCode === 0;
  }

  killNow(): void {
    this.#replica?.kill("SIGKILL");
    this.#redis?.kill("SIGKILL");
  }

  async #startRedis(): Promise<void> {
    if (this.#stopping) return;
    const dir = path.join(this.run.state, "redis");
    const durable = ["--appendonly", this.#isInMemory ? "no" : "yes", "--appendfsync", "always", "--save", ""];
    // All versions know this older name of hash-max-listpack-value.
    const compact = ["--hash-max-ziplist-value", "128"];
    const child = spawn(
      this.run.redisProgram,
      [
        // Reads the password from stdin: every user can see arguments.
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
      // In its own process group: Ctrl-C signals the whole group of the terminal, but Redis must outlive the replica.
      { cwd: this.#isInMemory ? this.run.state : dir, detached: true, argv0: "redis-server" },
    );
    // A Redis that ends before it reads this is reported below.
    child.stdin.on("error", () => undefined).end(`requirepass ${this.#password}\n`);
    this.#redis = child;
    this.run.runFile.add(child);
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
    // Its last words may come after its exit.
    const foundNoRoom = finished(child.stdout)
      .catch(() => undefined)
      .then(() => !this.#isInMemory && REDIS_FULL.test(output));
    const again = async (): Promise<void> => {
      if (await foundNoRoom) await this.#giveUpFiles();
      await this.#startRedis();
    };
    const first = await Promise.race([ready, ended(child), late]);
    if (first === "ready") {
      void ended(child).then(() => this.#again("Redis", again));
      return;
    }
    await end(child, 0);
    this.#redis = undefined;
    if (this.#stopping) return;
    if (child.pid !== undefined && (await foundNoRoom)) return await again();
    if (child.pid !== undefined && !this.#hasRenewedFiles && REDIS_DAMAGED.test(output)) {
      this.#hasRenewedFiles = true;
      say("The files of Redis are damaged. It starts without them, and the index is rebuilt from the volume.");
      await this.#removeFiles();
      return await this.#startRedis();
    }
    throw new StartError(
      `Redis did not start (${child.spawnfile}). If its files are damaged, delete ${dir}: the replica rebuilds them ` +
        `from the volume.\n${first}\n${output}`,
    );
  }

  /** Reads and deletes need Redis, and all that it holds comes back from the volume (I8, I20). */
  async #giveUpFiles(): Promise<void> {
    this.#isInMemory = true;
    say("The volume is full. Redis goes on without its files until the next start, and the index is rebuilt.");
    // A later start must not load what is out of date by then.
    await this.#removeFiles();
  }

  async #removeFiles(): Promise<void> {
    const dir = path.join(this.run.state, "redis");
    for (const name of await readdir(dir).catch(() => []))
      await rm(path.join(dir, name), { recursive: true, force: true });
  }

  /** Restarts a process that has ended, unless that happened too often. */
  #again(what: string, start: () => Promise<void>): void {
    if (this.#stopping) return;
    const nowMs = performance.now();
    this.#restartsMs = this.#restartsMs.filter((atMs) => nowMs - atMs < RESTARTS_WINDOW_MS);
    if (this.#restartsMs.push(nowMs) > RESTARTS_MAX) {
      this.leave(EXIT_FAILED, `${what} ended again and again.`);
      return;
    }
    say(`${what} ended; starting it again.`);
    start().catch((error: Error) => this.leave(EXIT_FAILED, error.message));
  }

  async #startReplica(): Promise<void> {
    if (this.#stopping) return;
    const { config } = this.run;
    const url = `redis://:${this.#password}@127.0.0.1:${this.#redisPort}`;
    const child = spawn(process.execPath, [...NODE_ARGUMENTS, REPLICA_MAIN], {
      // In its own process group: `stop` sends the signal, and a second one would end the replica at once.
      detached: true,
      stdio: ["ignore", "pipe", "inherit"],
      env: {
        ...process.env,
        ...nodeVariables(config),
        SAFEFILE_VOLUME_ROOT: this.run.volume,
        SAFEFILE_REDIS_URLS: url,
        SAFEFILE_INDEX_URL: url,
        // The line "ready" has level info, so the replica always has to log that. `#logged` decides what to show.
        SAFEFILE_LOG_LEVEL: config.logLevel === "debug" ? "debug" : "info",
        // A restarted replica keeps its port, because clients know it.
        ...(this.#address === undefined ? {} : { SAFEFILE_LISTEN: this.#address }),
      },
    });
    this.#replica = child;
    this.run.runFile.add(child);
    const lines = createInterface({ input: child.stdout! }).on("line", (line) => this.#logged(line));
    // The last line says why the replica ended.
    void Promise.all([ended(child), once(lines, "close")]).then(([exit]) => {
      if (child.exitCode === EXIT_LEFT || child.signalCode !== null)
        this.#again("The replica", () => this.#startReplica());
      else if (!this.#stopping) this.leave(child.exitCode ?? EXIT_FAILED, `The replica ended with ${exit}.`);
    });
  }

  #logged(line: string): void {
    const { level, time, msg, pid, hostname, ...rest } = jsonFields(line);
    if (typeof level !== "number") {
      process.stdout.write(`${line}\n`);
      return;
    }
    if (msg === "ready" && typeof rest.address === "string") {
      say(this.#address === undefined ? this.run.invitation(rest.address.split(",")[0] ?? "") : "Ready again.");
      this.#address = rest.address;
    } else if (rest.unprotected === true) say(String(msg));
    else if (level >= LEVELS[this.run.config.logLevel]) {
      const facts = Object.entries(rest).map(([key, value]) => ` ${key}=${JSON.stringify(value)}`);
      const name = Object.entries(LEVELS).find((each) => each[1] <= level)?.[0];
      process.stderr.write(`${new Date(Number(time)).toISOString()} ${name} ${String(msg)}${facts.join("")}\n`);
    }
  }
}

const say = (text: string): void => void process.stdout.write(`${text}\n`);
