import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename } from "node:path";
import type { Cleanup } from "../support/cleanup.js";
import { ordinaryTemp } from "../support/ordinary-user.js";
import { Hosts } from "./hosts.js";

/** A network file system that several hosts have mounted. */
export interface SharedVolume {
  /** The directory where each host sees it. */
  readonly mounts: readonly string[];
  /** Ends the processes that hold the files, as a crash would, and starts them again. */
  restartServer(): Promise<void>;
  /** A count that grows with every request that the servers answer. */
  requests(): Promise<number>;
}

export type Start = (cleanup: Cleanup, hosts: Hosts, directory: string) => Promise<SharedVolume>;

export interface Mounted {
  readonly hosts: Hosts;
  readonly volume: SharedVolume;
  /** A local directory, which is removed in the end. */
  readonly directory: string;
}

/** Starts a file server, and mounts its files on two hosts. */
export async function mountOnTwoHosts(cleanup: Cleanup, start: Start): Promise<Mounted> {
  const directory = ordinaryTemp(`${tmpdir()}/safefile-network-`);
  cleanup.defer(() => rm(directory, { recursive: true, force: true }));
  const hosts = await Hosts.start(cleanup, 2);
  return { hosts, volume: await start(cleanup, hosts, directory), directory };
}

/** Makes an empty directory. Returns where each of the two hosts sees it. */
export async function newDirectory({ mounts }: Pick<SharedVolume, "mounts">): Promise<readonly [string, string]> {
  const made = await mkdtemp(`${mounts[0]}/`);
  return [made, `${mounts[1]}/${basename(made)}`];
}
