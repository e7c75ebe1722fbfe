import { spawnSync } from "node:child_process";
import { chmod } from "node:fs/promises";
import path from "node:path";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { CephFs } from "../network/cephfs.js";
import { GlusterFs } from "../network/glusterfs.js";
import { command } from "../network/hosts.js";
import { mountOnTwoHosts, type SharedVolume } from "../network/shared-volume.js";
import type { Cleanup } from "../support/cleanup.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import { tempVolume } from "../support/volume.js";

/** One cell of the matrix: where the tour runs, and as whom. */
export interface Cell {
  /** One directory, as the host of each replica sees it. */
  readonly mounts: readonly string[];
  /** Likewise the directory for a history root. Without it, the history lies in `.safefile`. */
  readonly historyMounts?: readonly string[];
  /** How long a mount may show what another host has changed since, by docs/reference/network-volumes.md. */
  readonly cacheMs: number;
  /** Whether a small move makes a copy there, and says so. */
  readonly keepsOldNames?: boolean;
  /** Whether the disk is so small that one step fills it. */
  readonly isTight?: boolean;
  /** For CI: the writers make a fifth of their changes, commands share a process, and no step fills the disk. */
  readonly isBrief?: boolean;
  /** For CI on a network volume, where each step is slow: only the chapters of everyday work. */
  readonly isCore?: boolean;
  /** Multiplies all deadlines and the pauses of the writers, for an emulated machine. */
  readonly slowness?: number;
  /** How many files the large sample takes from a real package. From 64 on, a restore works in groups. */
  readonly fileCount?: number;
  /** Settings of the replicas, for an emulated machine. */
  readonly config?: Readonly<Record<string, unknown>>;
}

/** Each file costs tens of trips to the server. So many still make a restore work in groups. */
export const NETWORK_FILES = 70;

/** The size of the tours before each commit and in CI. */
export const BRIEF = { isBrief: true, fileCount: NETWORK_FILES };

const TIGHT = { sizeMiB: 256, mkfs: ["-b", "4096"] };

export const CELLS = {
  ext4: (cleanup) => localCell(cleanup, 1),
  "ext4-two": (cleanup) => localCell(cleanup, 2),
  glusterfs: async (cleanup) =>
    sharedCell((await mountOnTwoHosts(cleanup, GlusterFs.start)).volume, {
      keepsOldNames: true,
      cacheMs: 1_000,
      fileCount: NETWORK_FILES,
    }),
  "ext4-history": async (cleanup) => ({
    ...(await localCell(cleanup, 2)),
    // With the history elsewhere, an alarm's restore command needs no --make-room.
    isTight: false,
    historyMounts: Array<string>(2).fill(await removableDirectory(cleanup)),
  }),
  cephfs: async (cleanup) =>
    sharedCell((await mountOnTwoHosts(cleanup, CephFs.start)).volume, { cacheMs: 0, fileCount: NETWORK_FILES }),
} satisfies Record<string, (cleanup: Cleanup) => Promise<Cell>>;

export type CellName = keyof typeof CELLS;

/** The programs that a cell needs beside root's rights. Cells that are not listed need neither. */
const NEEDS: Partial<Record<CellName, readonly string[]>> = {
  glusterfs: ["glusterd", "glusterfs", "gluster"],
  cephfs: ["ceph-mon", "ceph-osd", "ceph-mds", "ceph-fuse", "ceph"],
};

export function whyNoCell(name: CellName): string | false {
  if (NEEDS[name] && !IS_ROOT) return "needs root";
  const missing = NEEDS[name]?.filter((program) => spawnSync("which", [program]).status !== 0) ?? [];
  return missing.length > 0 && `not installed: ${missing.join(", ")}`;
}

async function localCell(cleanup: Cleanup, replicaCount: number): Promise<Cell> {
  // Only root can mount a disk.
  const isTight = !whyNoDisk("ext4");
  const directory = isTight ? SmallDisk.make(cleanup, "ext4", TIGHT).live : await removableDirectory(cleanup);
  return { mounts: Array.from({ length: replicaCount }, () => directory), cacheMs: 0, isTight };
}

export async function sharedCell({ mounts }: SharedVolume, options: Omit<Cell, "mounts">): Promise<Cell> {
  // The mount points lie in a directory that only root may enter.
  for (const mount of mounts) await chmod(path.dirname(mount), 0o755);
  return { mounts, ...options };
}

/** A local directory that everybody may enter, and that is removed in the end even with read-only directories in it. */
export async function removableDirectory(cleanup: Cleanup): Promise<string> {
  const directory = await tempVolume(cleanup);
  await chmod(directory, 0o755);
  cleanup.defer(() => command("chmod", "-R", "u+rwX", directory));
  return directory;
}
