import { spawn } from "node:child_process";
import { mkdir, readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cleanup, endWithParent } from "../support/cleanup.js";
import { command, type Hosts, SERVER } from "./hosts.js";
import type { SharedVolume } from "./shared-volume.js";

const START_MS_MAX = 60_000;
/** How long clients may take to claim their locks after a restart; the kernel's default is 90 s. */
const GRACE_SECONDS = 10;
/** Version 3 would need more daemons. */
const VERSIONS = ["--no-nfs-version", "3", "--nfs-version", "4.2"];
/** Exports the directory $0. What the server keeps in /var/lib/nfs is gone when it ends. */
const SERVE = `set -e
mount -t tmpfs state /var/lib/nfs && mkdir /var/lib/nfs/sm /var/lib/nfs/sm.bak /var/lib/nfs/v4recovery
touch /var/lib/nfs/etab /var/lib/nfs/rmtab
mount -t nfsd nfsd /proc/fs/nfsd
echo ${GRACE_SECONDS} > /proc/fs/nfsd/nfsv4leasetime; echo ${GRACE_SECONDS} > /proc/fs/nfsd/nfsv4gracetime
exportfs -o rw,sync,no_subtree_check,no_root_squash,insecure,fsid=0 "10.87.0.0/16:$0"
rpc.nfsd ${VERSIONS.join(" ")} 8
exec rpc.mountd --foreground --no-nfs-version 3`;

/** The kernel's own NFS server and clients, version 4.2, mounted with the defaults of Linux. */
export class Nfs implements SharedVolume {
  private constructor(
    private readonly daemon: number,
    readonly mounts: readonly string[],
  ) {}

  static async start(this: void, cleanup: Cleanup, hosts: Hosts, directory: string): Promise<Nfs> {
    const mounts = Array.from({ length: hosts.count }, (_, at) => `${directory}/mount-${at}`);
    for (const each of [...mounts, `${directory}/export`]) await mkdir(each, { recursive: true });
    const [name, ...values] = hosts.in(hosts.server);
    const words = [...values, "unshare", "--mount", "sh", "-c", SERVE, `${directory}/export`];
    const child = spawn(name, words, { stdio: "ignore" });
    endWithParent(child);
    const nfs = new Nfs(child.pid as number, mounts);
    cleanup.defer(() => nfs.threads(0));
    const untilMs = performance.now() + START_MS_MAX;
    for (const [at, mount] of mounts.entries()) {
      cleanup.defer(() => command("umount", "--force", "--lazy", mount));
      // The server tells clients apart by their host names. Two with one name end each other's lease, and their calls
      // stand.
      const script = `hostname host-${at} && mount -t nfs4 -o vers=4.2,hard ${SERVER}:/ "$0"`;
      const mounted = () => hosts.run(hosts.host(at), "unshare", "--uts", "sh", "-c", script, mount);
      while (!(await mounted().then(() => true, late(untilMs)))) await sleep(200);
    }
    return nfs;
  }

  /** Sets how many threads serve: with none the server is down, and clients wait. */
  private threads(count: number): Promise<string> {
    const where = ["--target", String(this.daemon), "--net", "--mount"];
    return command("nsenter", ...where, "rpc.nfsd", ...VERSIONS, String(count));
  }

  async requests(): Promise<number> {
    return Number(/^rpc (\d+)/m.exec(await readFile(`/proc/${this.daemon}/net/rpc/nfsd`, "utf8"))?.[1]);
  }

  async restartServer(): Promise<void> {
    await this.threads(0);
    await this.threads(8);
  }
}

/** Turns a failure into `false` while there is time to try again. */
const late =
  (untilMs: number) =>
  (error: unknown): false => {
    if (performance.now() > untilMs) throw error;
    return false;
  };
