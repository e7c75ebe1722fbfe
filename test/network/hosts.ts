import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Cleanup } from "../support/cleanup.js";

const run = promisify(execFile);

/** The address of the file server, which every host reaches. */
export const SERVER = "10.87.0.1";

const DEVICE = "net0";

/** Runs a command to its end. Its output is part of the error when it fails. */
export async function command(name: string, ...values: readonly string[]): Promise<string> {
  const { stdout } = await run(name, values, { maxBuffer: 16 * 1024 * 1024 });
  return stdout;
}

/**
 * A file server and a few hosts that mount its files, each in a network namespace of its own. They reach each other and
 * nothing else.
 */
export class Hosts {
  private constructor(
    private readonly prefix: string,
    readonly count: number,
  ) {}

  static async start(cleanup: Cleanup, count: number): Promise<Hosts> {
    const hosts = new Hosts(`safefile-${process.pid}`, count);
    const all = [hosts.server, ...Array.from({ length: count }, (_, at) => hosts.host(at))];
    for (const each of all) {
      await command("ip", "netns", "add", each);
      cleanup.defer(() => hosts.end(each));
      await command("ip", "-n", each, "link", "set", "lo", "up");
    }
    await command("ip", "-n", hosts.server, "address", "add", `${SERVER}/32`, "dev", "lo");
    for (let at = 0; at < count; at++) {
      const host = hosts.host(at);
      const net = `10.87.${at + 1}`;
      const peer = ["peer", "name", `to-${at}`, "netns", hosts.server];
      await command("ip", "link", "add", "name", DEVICE, "netns", host, "type", "veth", ...peer);
      await command("ip", "-n", host, "address", "add", `${net}.2/30`, "dev", DEVICE);
      await command("ip", "-n", hosts.server, "address", "add", `${net}.1/30`, "dev", `to-${at}`);
      await command("ip", "-n", hosts.server, "link", "set", `to-${at}`, "up");
      await hosts.connect(at);
    }
    return hosts;
  }

  get server(): string {
    return `${this.prefix}-server`;
  }

  host(at: number): string {
    return `${this.prefix}-${at}`;
  }

  /** The beginning of a command that runs in a namespace. */
  in(namespace: string): readonly [string, ...string[]] {
    return ["nsenter", `--net=/run/netns/${namespace}`];
  }

  /** Runs a command in a namespace to its end. */
  async run(namespace: string, ...words: readonly string[]): Promise<string> {
    const [name, ...values] = [...this.in(namespace), ...words] as [string, ...string[]];
    return await command(name, ...values);
  }

  /** Cuts a host off the file server. */
  async cut(at: number): Promise<void> {
    await command("ip", "-n", this.host(at), "link", "set", DEVICE, "down");
  }

  async connect(at: number): Promise<void> {
    await command("ip", "-n", this.host(at), "link", "set", DEVICE, "up");
    await command("ip", "-n", this.host(at), "route", "replace", `${SERVER}/32`, "via", `10.87.${at + 1}.1`);
  }

  /** Ends all processes in a namespace, and removes it. */
  private async end(namespace: string): Promise<void> {
    const pids = async () => (await command("ip", "netns", "pids", namespace)).split("\n").filter(Boolean).map(Number);
    for (let found = await pids(); found.length > 0; found = await pids()) await Promise.all(found.map(kill));
    await command("ip", "netns", "delete", namespace);
  }
}

/** Kills a process that is no child of this one, and waits until it has gone. */
export async function kill(pid: number): Promise<void> {
  try {
    for (let signal: NodeJS.Signals | 0 = "SIGKILL"; ; signal = 0) {
      process.kill(pid, signal);
      await sleep(10);
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
