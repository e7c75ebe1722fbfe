import { randomUUID } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { Cleanup } from "../support/cleanup.js";
import { command, type Hosts, kill, SERVER } from "./hosts.js";
import type { SharedVolume } from "./shared-volume.js";

const START_MS_MAX = 60_000;
const OSD_BYTES = 10 * 1024 ** 3;

/** CephFS with one monitor, one object server and one metadata server, mounted by ceph-fuse with its own defaults. */
export class CephFs implements SharedVolume {
  private constructor(
    private readonly hosts: Hosts,
    private readonly directory: string,
    readonly mounts: readonly string[],
  ) {}

  static async start(this: void, cleanup: Cleanup, hosts: Hosts, directory: string): Promise<CephFs> {
    const mounts = Array.from({ length: hosts.count }, (_, at) => `${directory}/mount-${at}`);
    for (const each of [...mounts, ...["mon", "osd", "mds", "run", "log"].map((name) => `${directory}/${name}`)])
      await mkdir(each, { recursive: true });
    const id = randomUUID();
    await writeFile(`${directory}/ceph.conf`, configuration(id, directory));
    const ceph = new CephFs(hosts, directory, mounts);
    const map = `${directory}/monmap`;
    await command("monmaptool", "--create", "--addv", "a", `[v2:${SERVER}:3300]`, "--fsid", id, map);
    await ceph.serve("ceph-mon", "--mkfs", "-i", "a", "--monmap", map);
    await ceph.serve("ceph-mon", "-i", "a");
    const osd = randomUUID();
    await ceph.serve("ceph", "osd", "new", osd);
    await ceph.serve("ceph-osd", "-i", "0", "--mkfs", "--osd-uuid", osd);
    await ceph.startServers();
    for (const pool of ["names", "data"]) await ceph.serve("ceph", "osd", "pool", "create", pool, "8");
    await ceph.serve("ceph", "fs", "new", "files", "names", "data");
    await ceph.active();
    for (const [at, mount] of mounts.entries()) {
      cleanup.defer(() => command("umount", "--lazy", mount));
      await ceph.run(hosts.host(at), "ceph-fuse", "-n", "client.admin", mount);
    }
    return ceph;
  }

  private run(namespace: string, ...words: readonly string[]): Promise<string> {
    return this.hosts.run(namespace, "env", `CEPH_CONF=${this.directory}/ceph.conf`, ...words);
  }

  private serve(...words: readonly string[]): Promise<string> {
    return this.run(this.hosts.server, ...words);
  }

  private async startServers(): Promise<void> {
    await this.serve("ceph-osd", "-i", "0");
    await this.serve("ceph-mds", "-i", "a");
  }

  private async active(): Promise<void> {
    const untilMs = performance.now() + START_MS_MAX;
    while (!(await this.serve("ceph", "mds", "stat")).includes("up:active")) {
      if (performance.now() > untilMs) throw new Error("the metadata server did not become active");
      await sleep(100);
    }
  }

  /** Those of the object server include the journal writes of the metadata server. */
  async requests(): Promise<number> {
    const counters = async (name: string) => JSON.parse(await this.serve("ceph", "tell", name, "perf", "dump"));
    return (await counters("mds.a")).mds.request + (await counters("osd.0")).osd.op;
  }

  async restartServer(): Promise<void> {
    for (const name of ["osd.0", "mds.a"])
      await kill(Number(await readFile(`${this.directory}/run/${name}.pid`, "utf8")));
    await this.startServers();
  }
}

const configuration = (id: string, directory: string): string => `[global]
fsid = ${id}
mon host = v2:${SERVER}:3300
auth cluster required = none
auth service required = none
auth client required = none
osd pool default size = 1
osd pool default min size = 1
mon allow pool size one = true
osd crush chooseleaf type = 0
run dir = ${directory}/run
admin socket = ${directory}/run/$name.$pid.asok
log file = ${directory}/log/$name.$pid.log
pid file = ${directory}/run/$name.pid
public addr = ${SERVER}
mon data = ${directory}/mon
osd data = ${directory}/osd
mds data = ${directory}/mds
osd objectstore = bluestore
bluestore block size = ${OSD_BYTES}
osd memory target = ${896 * 1024 ** 2}
keyring = /dev/null
mon pg warn min per osd = 0
[client]
public addr =
pid file =
`;
