import { spawnSync } from "node:child_process";
import path from "node:path";
import { StartError } from "./start-error.js";

/**
 * The programs to try, in order. `redis-check-rdb` is the same binary as the server, and acts as one if started with
 * the name redis-server. It comes with Debian's redis-tools, which installs no system service.
 */
const PROGRAMS = ["redis-server", "valkey-server", "redis-check-rdb"];
const ANSWER_MS_MAX = 30_000;
const ADVICE = `Install Redis 6.2 or newer, or Valkey (Debian, Ubuntu: apt-get install redis-tools; Fedora: dnf install valkey),
or set REDIS_SERVER_BIN to the program. To use a Redis that runs already: safefile-server DIR --redis redis://HOST:6379`;

/** Finds the program for a server's own Redis, to be started under the name redis-server. Throws StartError. */
export function findRedis(env: NodeJS.ProcessEnv): string {
  const named = env.REDIS_SERVER_BIN;
  let problem = named
    ? `REDIS_SERVER_BIN is ${JSON.stringify(named)}, which is no Redis server that can be started.`
    : "No Redis is configured, and there is no redis-server on the PATH to start one.";
  let cause: Error | undefined;
  // Resolve a relative path now, because Redis starts in another directory.
  for (const program of named ? [named.includes("/") ? path.resolve(named) : named] : PROGRAMS) {
    const { stdout, error } = spawnSync(program, ["--version"], { argv0: "redis-server", env, timeout: ANSWER_MS_MAX });
    if ((error as NodeJS.ErrnoException | undefined)?.code !== "ENOENT") cause ??= error;
    const [, major, minor] = / v=(\d+)\.(\d+)/.exec(String(stdout)) ?? [];
    // Require Redis 6.2, because Safefile uses the option PXAT of SET.
    if (Number(major) > 6 || (Number(major) === 6 && Number(minor) >= 2)) return program;
    if (major !== undefined) problem = `${program} has version ${major}.${minor}, which is too old.`;
  }
  throw new StartError(`${problem}\n${ADVICE}`, { cause });
}
