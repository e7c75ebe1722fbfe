import { spawn } from "node:child_process";
import { existsSync, readFileSync, statSync } from "node:fs";
import { chown, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { keepsRoot } from "../../scripts/test/tiers.js";
import { NODE_ARGUMENTS, nodeVariables, REPLICA_MAIN } from "../../services/node-arguments.js";
import { type Cleanup, endWithParent } from "./cleanup.js";
import { asUser, giveToOrdinaryUser, IS_ROOT, ORDINARY_USER } from "./ordinary-user.js";

/** Source maps take a tenth of a start. NODE_OPTIONS=--enable-source-maps brings them back. */
const LEFT_OUT = ["--enable-source-maps"];
// Large pages take as much, and only benchmarks run long enough to gain from them.
if (process.env.NODE_TEST_CONTEXT) LEFT_OUT.push("--use-largepages=silent");
const ARGUMENTS = NODE_ARGUMENTS.filter((each) => !LEFT_OUT.includes(each));

export interface ReplicaOptions {
  readonly cleanup: Cleanup;
  /** The directory that the replica serves. */
  readonly volume: string;
  /** The URLs of the lock servers. */
  readonly redis: readonly string[];
  /** Added last, so it overrides other variables. SAFEFILE_* and OTEL_* of the test itself do not reach a replica. */
  readonly env?: Readonly<Record<string, string>>;
  /** The content of the replica's safefile.yaml. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** How long the replica may take to become ready. A replay of a long journal takes a while. */
  readonly readyMsMax?: number;
  /** Kills the replica when aborted, ready or not. */
  readonly kill?: AbortSignal;
  /** Another program to run instead of the server, relative to dist/. */
  readonly main?: string;
  /**
   * The user to run as, by number; 0 in a test about root. Without it, a `.root` file starts the replica as the
   * ordinary user, and gives that user a volume that root still owns.
   */
  readonly uid?: number;
  /** The beginning of a command that runs the replica, such as `unshare` with its options. */
  readonly under?: readonly string[];
  /** Is given the process at once, for a test about the time before it is ready. */
  readonly onSpawn?: (starting: Pick<Replica, "pid" | "logs">) => void;
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface Replica {
  /** host:port of the gRPC server. */
  readonly address: string;
  readonly incarnation: string;
  readonly pid: number;
  /** The newest 8 MiB of stdout and stderr. */
  logs(): string;
  /** Sends a signal such as SIGSTOP or SIGCONT. */
  signal(signal: NodeJS.Signals): void;
  /** Ends the replica as a crash would, with SIGKILL, and waits. */
  kill(): Promise<Exit>;
  /** Shuts the replica down with SIGTERM, and waits. Throws when it has to be killed after all. */
  stop(): Promise<Exit>;
  /** Fulfilled when the replica has ended, for whatever reason. */
  readonly exited: Promise<Exit>;
}

/** The line with `msg: "ready"` in the logs of a replica. */
interface Ready {
  readonly address: string;
  readonly incarnation: string;
}

/** A replica flushes the file system when it starts, which takes long while another test compiles a client. */
const READY_MS_MAX = 90_000;
const STOP_MS_MAX = 15_000;
const LOG_CHARS_MAX = 8 * 1024 * 1024;

const dist = fileURLToPath(new URL("../../", import.meta.url));

/** Starts the compiled server in its own process, and waits until it is ready. */
export async function startReplica(options: ReplicaOptions): Promise<Replica> {
  // An empty working directory, so that the replica finds no other safefile.yaml.
  const cwd = await mkdtemp(path.join(tmpdir(), "safefile-replica-"));
  options.cleanup.defer(() => rm(cwd, { recursive: true, force: true }));
  const uid = options.uid ?? defaultUser(options.volume);
  if (IS_ROOT) await chown(cwd, uid, uid);
  // JSON is YAML.
  if (options.config !== undefined) await writeFile(path.join(cwd, "safefile.yaml"), JSON.stringify(options.config));

  // Coverage is counted by file, so it needs the modules and not their bundle.
  const unbundled = options.main ?? (process.env.NODE_V8_COVERAGE ? "services/main.js" : undefined);
  const main = unbundled ? path.join(dist, unbundled) : REPLICA_MAIN;
  const node = [process.execPath, ...ARGUMENTS];
  if (options.main) node.push("--import", path.join(dist, "test/support/present-version.js"));
  const [program, ...values] = [...(options.under ?? []), ...asUser(uid), ...node, main];
  const child = spawn(program!, values, {
    cwd,
    env: { ...nodeVariables({}), ...environment(options) },
    stdio: ["ignore", "pipe", "pipe"],
  });
  endWithParent(child);

  let logs = "";
  const keep = (text: string) => {
    logs += text;
    if (logs.length > 2 * LOG_CHARS_MAX) logs = logs.slice(-LOG_CHARS_MAX);
  };
  const exited = new Promise<Exit>((resolve) => {
    child.once("error", (error) => {
      keep(`${error.message}\n`);
      resolve({ code: null, signal: null });
    });
    // "close" comes after "exit", when all output has been read.
    child.once("close", (code, signal) => resolve({ code, signal }));
  });
  const kill = () => {
    child.kill("SIGKILL");
    return exited;
  };
  options.cleanup.defer(kill);
  options.kill?.addEventListener("abort", kill, { once: true });
  options.onSpawn?.({ pid: child.pid!, logs: () => logs });

  const ready = new Promise<Ready>((resolve) => {
    createInterface({ input: child.stdout }).on("line", (line) => {
      keep(`${line}\n`);
      const found = readyIn(line);
      if (found !== undefined) resolve(found);
    });
  });
  child.stderr.on("data", (chunk: Buffer) => keep(chunk.toString()));

  const readyMsMax = options.readyMsMax ?? READY_MS_MAX;
  const timer = new AbortController();
  const first = await Promise.race([
    ready,
    exited.then(({ code, signal }) => `ended with ${signal ?? `code ${code}`} before it was ready`),
    sleep(readyMsMax, `was not ready within ${readyMsMax} ms`, { signal: timer.signal }),
  ]);
  timer.abort();
  if (typeof first === "string") {
    await kill();
    throw new Error(`The replica ${first}:\n${logs.slice(-LOG_CHARS_MAX)}`);
  }
  const pid = options.under?.includes("--fork") ? childOf(child.pid!) : child.pid!;
  return {
    ...first,
    pid,
    logs: () => logs.slice(-LOG_CHARS_MAX),
    signal: (signal) => void process.kill(pid, signal),
    kill,
    async stop() {
      process.kill(pid, "SIGTERM");
      // A stopped process does not see SIGTERM until it continues.
      process.kill(pid, "SIGCONT");
      const late = new AbortController();
      const exit = await Promise.race([exited, sleep(STOP_MS_MAX, undefined, { signal: late.signal })]);
      late.abort();
      if (exit !== undefined) return exit;
      await kill();
      throw new Error(`The replica did not stop within ${STOP_MS_MAX} ms of SIGTERM:\n${logs.slice(-LOG_CHARS_MAX)}`);
    },
    exited,
  };
}

let isAboutRoot = false;

/** For a whole file that is about root: its replicas keep the user of the test. */
export function runReplicasAsRoot(): void {
  isAboutRoot = true;
}

/** Benchmarks start their replicas here, too, and keep their own user. */
function defaultUser(volume: string): number {
  if (!IS_ROOT || isAboutRoot || !keepsRoot(process.argv[1] ?? "")) return process.geteuid!();
  // A replica may also be started while the volume's server is away.
  if (existsSync(volume) && statSync(volume).uid === 0) giveToOrdinaryUser(volume);
  return ORDINARY_USER.uid;
}

function environment({ volume, redis, env }: ReplicaOptions): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(SAFEFILE_|OTEL_|NODE_TEST_CONTEXT$)/.test(name));
  return {
    ...Object.fromEntries(inherited),
    SAFEFILE_LISTEN: "127.0.0.1:0",
    SAFEFILE_VOLUME_ROOT: volume,
    SAFEFILE_REDIS_URLS: redis.join(","),
    OTEL_TRACES_EXPORTER: "none",
    OTEL_METRICS_EXPORTER: "none",
    OTEL_LOGS_EXPORTER: "none",
    ...env,
  };
}

/** The process that `unshare --fork` has started. */
const childOf = (pid: number): number => Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"));

function readyIn(line: string): Ready | undefined {
  if (!line.startsWith("{") || !line.includes('"ready"')) return undefined;
  try {
    const { msg, address, incarnation } = JSON.parse(line) as Record<string, unknown>;
    return msg === "ready" && typeof address === "string" && typeof incarnation === "string"
      ? { address, incarnation }
      : undefined;
  } catch {
    return undefined;
  }
}
