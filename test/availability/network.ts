import { execFileSync, spawnSync } from "node:child_process";

const MARK = "SAFEFILE_TEST_OWN_NETWORK";

export const isInOwnNetwork = process.env[MARK] === "1";

export const whyNoOwnNetwork = (): string | false =>
  spawnSync("unshare", ["--net", "nft", "list", "tables"]).status !== 0 && "it needs root, and nft of nftables";

/** Starts this program again with its own mounts, and a network that has only loopback. It returns only there. */
export function enterOwnNetwork(): void {
  if (isInOwnNetwork) return void execFileSync("ip", ["link", "set", "lo", "up"]);
  const command = [
    "env",
    "unshare",
    "--net",
    "--mount",
    process.execPath,
    ...process.execArgv,
    ...process.argv.slice(1),
  ];
  process.execve!("/usr/bin/env", command, { ...process.env, [MARK]: "1" });
}

/** Drops all packets to and from these loopback addresses, or only those of one port, until it is disposed of. */
export function dropPackets(hosts: readonly string[], port?: number): Disposable {
  if (!isInOwnNetwork) throw new Error("packets are dropped only in a network namespace of the test");
  const set = `{ ${hosts.join(", ")} }`;
  const rules = ["s", "d"].map((end) => `ip ${end}addr ${set} ${port ? `tcp ${end}port ${port}` : ""} drop;`);
  const chain = `chain input { type filter hook input priority 0; ${rules.join(" ")} }`;
  execFileSync("nft", [`table ip trial { ${chain}; }`]);
  return { [Symbol.dispose]: () => void execFileSync("nft", ["delete table ip trial"]) };
}
