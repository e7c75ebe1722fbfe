/** `@safefile/client/testing`: a real cluster for a test, from `safefile-server dev`. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { SafefileClient } from "./client.js";

const READY_MS_MAX = 120_000;
const LOG_CHARS_MAX = 8_192;

export interface TestClusterOptions {
  /** Default: 1. */
  readonly replicas?: number;
  /** Further variables for the server, such as settings. It inherits no `SAFEFILE_*` variable. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface TestCluster extends AsyncDisposable {
  /** A client of all replicas. */
  readonly client: SafefileClient;
  readonly addresses: readonly string[];
  /**
   * The pid with which each replica was first started. A killed replica is restarted at the same address, with a new
   * pid.
   */
  readonly pids: readonly number[];
  /** The URL of the web console. */
  readonly console: string;
  /** The directory with the files. */
  readonly volume: string;
  /** Closes the client, ends the cluster and removes its volume. */
  stop(): Promise<void>;
}

/** Starts `safefile-server` from the PATH on an empty volume. The cluster also ends when this process is killed. */
export async function startCluster({ replicas = 1, env }: TestClusterOptions = {}): Promise<TestCluster> {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("SAFEFILE_"));
  const server = spawn("safefile-server", ["dev", "--json", "--until-stdin-closes", `--replicas=${replicas}`], {
    env: { ...Object.fromEntries(inherited), ...env },
  });
  let log = "";
  const keep = (text: string): void => {
    log = (log + text).slice(-LOG_CHARS_MAX);
  };
  server.stderr.setEncoding("utf8").on("data", keep);
  server.on("error", ({ message }) => keep(`${message}. Install the server, and put it on the PATH.`));
  const ended = new Promise<undefined>((resolve) => server.once("close", () => resolve(undefined)));
  const ready = new Promise<string>((resolve) => createInterface({ input: server.stdout }).once("line", resolve));
  const late = setTimeout(() => {
    keep("It was not ready in time.");
    server.kill("SIGKILL");
  }, READY_MS_MAX);
  const line = await Promise.race([ready, ended]);
  clearTimeout(late);
  if (line === undefined) throw new Error(`safefile-server dev did not start:\n${log}`);

  const facts: Pick<TestCluster, "addresses" | "pids" | "console" | "volume"> = JSON.parse(line);
  const client = new SafefileClient({ addresses: facts.addresses });
  const stop = async (): Promise<void> => {
    client.close();
    server.stdin.destroy();
    await ended;
  };
  return { ...facts, client, stop, [Symbol.asyncDispose]: stop };
}
