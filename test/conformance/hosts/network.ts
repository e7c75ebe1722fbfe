import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { command } from "../../network/hosts.js";

export interface Host {
  readonly ip: string;
  /** The beginning of a command that runs there. */
  readonly under: readonly [string, ...string[]];
}

/** Hosts in network namespaces of their own. That of this process is their router, and the host of all clients. */
export class Network {
  private count = 0;

  private constructor(private readonly directory: string) {}

  static async start(directory: string): Promise<Network> {
    const isIsolated = process.pid === 1 && (await command("ip", "route", "show", "table", "all")) === "";
    assert(
      isIsolated,
      "this changes mounts and routes, so it runs only in the namespaces that hosts.root.release.test.ts makes",
    );
    await mkdir("/run/netns", { recursive: true });
    await command("mount", "-t", "tmpfs", "none", "/run/netns");
    await command("ip", "link", "set", "lo", "up");
    await writeFile("/proc/sys/net/ipv4/ip_forward", "1");
    return new Network(directory);
  }

  async add(name: string): Promise<Host> {
    const net = `10.88.${++this.count}`;
    for (const line of [
      `netns add ${name}`,
      `link add name ${name} type veth peer name net0 netns ${name}`,
      `address add ${net}.1/30 dev ${name}`,
      `link set ${name} up`,
      `-n ${name} address add ${net}.2/30 dev net0`,
      `-n ${name} link set net0 up`,
      `-n ${name} route add 10.88.0.0/16 via ${net}.1`,
    ])
      await command("ip", ...line.split(" "));
    return { ip: `${net}.2`, under: ["nsenter", `--net=/run/netns/${name}`] };
  }

  /** Gives the hosts one name together. No other name is known, and no name server is asked. */
  async name(name: string, hosts: readonly Host[]): Promise<void> {
    const lines = ["127.0.0.1 localhost\n", ...hosts.map(({ ip }) => `${ip} ${name}\n`)];
    for (const [file, text] of Object.entries({ hosts: lines.join(""), "resolv.conf": "nameserver 127.0.0.1\n" })) {
      await writeFile(path.join(this.directory, file), text);
      await command("mount", "--bind", path.join(this.directory, file), `/etc/${file}`);
    }
  }
}
