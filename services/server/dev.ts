/** `safefile-server dev [DIR]` */
import { mkdtempSync } from "node:fs";
import { devNull, tmpdir } from "node:os";
import path from "node:path";
import { finished } from "node:stream/promises";
import { type Config, loadConfig } from "../config/config.js";
import { redisSettings } from "../config/redis.js";
import { variableOf } from "../config/variables.js";
import { serveEmbedded } from "./embedded.js";
import { StartError } from "./start-error.js";
import { Watchdog } from "./watchdog.js";

export interface DevOptions {
  readonly replicas?: number;
  readonly json?: boolean;
  readonly untilStdinCloses?: boolean;
  readonly listen?: string | undefined;
}

const REPLICAS = 3;
const FREE_PORT = "127.0.0.1:0";
/**
 * Environment overrides for every replica but the first. Only one process can listen on an address that the user has
 * configured. So the other replicas serve gRPC on a free port, and have no console, metrics or health listener. An
 * empty variable counts as unset.
 */
const FURTHER_REPLICA = {
  SAFEFILE_LISTEN: FREE_PORT,
  SAFEFILE_CONSOLE_LISTEN: "",
  SAFEFILE_METRICS_LISTEN: "",
  SAFEFILE_HEALTH_LISTEN: "",
};

export async function serveDev(directory: string | undefined, options: DevOptions): Promise<void> {
  const isTemporary = directory === undefined;
  const volume = path.resolve(directory ?? temporaryVolume());
  const watchdog = new Watchdog(isTemporary ? volume : undefined);
  await serveEmbedded(settings(volume, options), {
    dev: {
      replicas: Array.from({ length: options.replicas ?? REPLICAS }, (_, at) => (at === 0 ? {} : FURTHER_REPLICA)),
      until: options.untilStdinCloses ? stdinClosed() : undefined,
      onSpawned: (child) => watchdog.watch(child),
    },
    notices: process.stderr,
    invitation: ({ consoleUrl }, all) => {
      const addresses = all.map(({ address }) => address);
      const pids = all.map(({ pid }) => pid);
      if (options.json) return JSON.stringify({ addresses, pids, console: consoleUrl, volume });
      return [
        "The development cluster is ready. Ctrl-C ends it.\n",
        ...all.map(({ address, pid }, at) => `  Replica ${at + 1}  ${address}  process ${pid}`),
        `  Console    ${consoleUrl}`,
        `  Volume     ${volume}${isTemporary ? "  (removed at the end)" : ""}`,
        "\nFor the command and the clients, in another terminal:\n",
        // Clients do not accept a Unix socket within a list of addresses, so print a socket alone.
        `  export SAFEFILE_ADDRESS=${addresses[0]?.startsWith("unix:") ? addresses[0] : addresses.join(",")}`,
      ].join("\n");
    },
  });
}

const stdinClosed = (): Promise<void> => finished(process.stdin.resume(), { writable: false }).catch(() => undefined);

function temporaryVolume(): string {
  try {
    return mkdtempSync(path.join(tmpdir(), "safefile-dev-"));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new StartError(`No temporary volume can be made in ${tmpdir()} (${code}). Set TMPDIR, or name a directory.`);
  }
}

/**
 * Sets the variables that the replicas inherit. A project's safefile.yaml is ignored, since it may name a production
 * Redis or mirror.
 */
function settings(volume: string, { listen = FREE_PORT }: DevOptions): Config {
  const { env } = process;
  for (const key of Object.keys(redisSettings)) delete env[variableOf(key)];
  env.SAFEFILE_CONFIG = devNull;
  env.SAFEFILE_VOLUME_ROOT = volume;
  env.SAFEFILE_LISTEN = listen;
  env.SAFEFILE_CONSOLE_LISTEN ||= FREE_PORT;
  env.SAFEFILE_LOG_LEVEL ||= "warn";
  return loadConfig(env);
}
