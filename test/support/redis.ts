import { execFileSync, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { connect, createServer, type ListenOptions, type Server } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Redis as RedisClient } from "ioredis";
import { type Cleanup, endWithParent } from "./cleanup.js";

export interface RedisOptions {
  readonly cleanup: Cleanup;
  /** Keep an append-only file with an fsync for every write. Without it nothing survives a restart. */
  readonly appendonly?: boolean;
  /** The directory of the append-only file. Default: a new one. Give it again to get the data back. */
  readonly dir?: string;
  /** Default: a free port. Give the old one to a server that restarts. */
  readonly port?: number;
  /** A Unix socket on which it listens, too. */
  readonly socket?: string | undefined;
  /** More arguments. They come last, so they override the usual ones. */
  readonly args?: readonly string[];
  /** Makes it a sentinel, with these lines in its configuration. */
  readonly sentinel?: readonly string[];
}

export interface Redis {
  readonly url: string;
  readonly port: number;
  readonly pid: number;
  readonly dir: string;
  /** Sends a signal that does not end the server: SIGSTOP or SIGCONT. */
  signal(signal: NodeJS.Signals): void;
  /** Ends the server as a crash would, and waits. */
  kill(signal?: NodeJS.Signals): Promise<void>;
  /** Shuts the server down in order, and waits. */
  stop(): Promise<void>;
}

/** The rights of a replica's user, as docs/reference/redis.md has them. */
export const REDIS_RIGHTS =
  "~safefile:* resetchannels &safefile:* -@all +@read +@write +@pubsub +@connection -@dangerous +eval +evalsha +info +time";

const START_ATTEMPTS_MAX = 10;
const START_MS_MAX = 60_000;
const STOP_MS_MAX = 5_000;

/** A connection to the server at `url` that ends with the test. */
export function redisClient(cleanup: Cleanup, url: string): RedisClient {
  const client = new RedisClient(url);
  cleanup.defer(() => client.disconnect());
  return client;
}

/** Starts a real redis-server on 127.0.0.1, and returns when it answers. */
export async function startRedis(options: RedisOptions): Promise<Redis> {
  const dir = options.dir ?? (await mkdtemp(path.join(tmpdir(), "safefile-redis-")));
  if (options.dir === undefined) options.cleanup.defer(() => rm(dir, { recursive: true, force: true }));
  let failure: unknown;
  for (let attempt = 0; attempt < START_ATTEMPTS_MAX; attempt++) {
    try {
      const redis = await startOn(options.port ?? (await freePort()), dir, options);
      options.cleanup.defer(() => redis.kill());
      return redis;
    } catch (reason) {
      // Another process may have taken the port since it was found free.
      failure = reason;
      if (options.port !== undefined) await sleep(50);
    }
  }
  throw new Error(`redis-server did not start in ${START_ATTEMPTS_MAX} attempts`, { cause: failure });
}

async function startOn(port: number, dir: string, options: RedisOptions): Promise<Redis> {
  const { appendonly, socket, args = [], sentinel } = options;
  const listen = [
    "--bind",
    "127.0.0.1",
    "--port",
    String(port),
    ...(socket ? ["--unixsocket", socket, "--unixsocketperm", "666"] : []),
  ];
  const durable = appendonly ? ["--appendonly", "yes", "--appendfsync", "always"] : ["--appendonly", "no"];
  if (sentinel) await writeFile(path.join(dir, "sentinel.conf"), sentinel.join("\n"));
  const role = sentinel ? ["sentinel.conf", "--sentinel"] : ["--save", "", ...durable];
  const child = spawn(redisServer(), [...role, ...listen, "--dir", dir, "--daemonize", "no", ...args], {
    cwd: dir,
    stdio: ["ignore", "pipe", "pipe"],
  });
  endWithParent(child);
  let output = "";
  const keep = (chunk: Buffer) => {
    output = (output + chunk.toString()).slice(-16_384);
  };
  child.stdout.on("data", keep);
  child.stderr.on("data", keep);
  const ended = new Promise<void>((resolve) => {
    child.once("error", (error) => {
      output += error.message;
      resolve();
    });
    child.once("exit", () => resolve());
  });
  let over = false;
  void ended.then(() => {
    over = true;
  });

  const kill = async (signal: NodeJS.Signals = "SIGKILL") => {
    child.kill(signal);
    await ended;
  };
  const deadline = performance.now() + START_MS_MAX;
  // The pid in the answer tells this server from another one that already listens on the port.
  while (!(await answers(port, child.pid))) {
    if (over || performance.now() > deadline) {
      await kill();
      throw new Error(`redis-server on port ${port} did not answer:\n${output}`);
    }
    await sleep(10);
  }
  return {
    url: `redis://127.0.0.1:${port}`,
    port,
    pid: child.pid!,
    dir,
    signal: (signal) => void child.kill(signal),
    kill,
    async stop() {
      child.kill("SIGTERM");
      // A stopped process does not see SIGTERM until it continues.
      child.kill("SIGCONT");
      if (await Promise.race([ended.then(() => false), sleep(STOP_MS_MAX, true, { ref: false })])) await kill();
    },
  };
}

/** Sends PING and INFO over a bare socket, so that this does not depend on a client library. */
function answers(port: number, pid: number | undefined): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    let answer = "";
    const finish = (result: boolean) => {
      socket.destroy();
      resolve(result);
    };
    socket.setTimeout(500, () => finish(false));
    socket.once("error", () => finish(false));
    socket.once("close", () => finish(false));
    socket.once("connect", () => socket.write("PING\r\nINFO server\r\n"));
    socket.on("data", (chunk) => {
      answer += chunk.toString();
      if (answer.startsWith("-")) finish(false);
      else if (answer.includes("uptime_in_seconds")) {
        finish(answer.startsWith("+PONG\r\n") && answer.includes(`process_id:${pid}\r\n`));
      }
    });
  });
}

/** Below the range from which Linux picks ports by itself, and below those of GlusterFS. */
const PORTS = { min: 10_000, max: 24_000 };

/** The listening server, or undefined if the address is taken. */
const listenOn = (address: ListenOptions): Promise<Server | undefined> =>
  new Promise((resolve, reject) => {
    const listener = createServer();
    listener.once("error", (error: NodeJS.ErrnoException) =>
      error.code === "EADDRINUSE" ? resolve(undefined) : reject(error),
    );
    listener.listen(address, () => resolve(listener.unref()));
  });

/**
 * A free port that no other test gets while this process lives, so that a server can stop and come back on it. An
 * abstract socket with its number reserves it.
 */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < PORTS.max - PORTS.min; attempt++) {
    const port = randomInt(PORTS.min, PORTS.max);
    const probe =
      (await listenOn({ path: `\0safefile-test-port-${port}` })) && (await listenOn({ port, host: "127.0.0.1" }));
    if (!probe) continue;
    await once(probe.close(), "close");
    return port;
  }
  throw new Error("no port is free");
}

let server: string | undefined;

export function redisServer(): string {
  server ??=
    process.env.REDIS_SERVER_BIN ??
    execFileSync(fileURLToPath(new URL("../../../scripts/ensure-redis.sh", import.meta.url)), {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "inherit"],
    }).trim();
  return server;
}
