import { spawn } from "node:child_process";
import { mkdir } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cleanup, endWithParent } from "../support/cleanup.js";
import { command, type Hosts, kill, SERVER } from "./hosts.js";
import type { SharedVolume } from "./shared-volume.js";

const NAME = "files";
const START_MS_MAX = 30_000;

/** GlusterFS with Gluster's own defaults, mounted by FUSE. Several bricks share the files among them. */
export class GlusterFs implements SharedVolume {
  private counting: Promise<unknown> | undefined;

  private constructor(
    private readonly daemon: number,
    readonly mounts: readonly string[],
  ) {}

  static async start(
    this: void,
    cleanup: Cleanup,
    hosts: Hosts,
    directory: string,
    brickCount = 1,
  ): Promise<GlusterFs> {
    const bricks = Array.from({ length: brickCount }, (_, at) => `${directory}/brick-${at}`);
    const mounts = Array.from({ length: hosts.count }, (_, at) => `${directory}/mount-${at}`);
    for (const each of [...mounts, ...bricks]) await mkdir(each, { recursive: true });
    // With its own /run and /var/lib/glusterd it finds nothing of an earlier server, and leaves nothing behind.
    const [name, ...values] = hosts.in(hosts.server);
    const script = `mount -t tmpfs run /run && mount -t tmpfs lib /var/lib/glusterd && exec glusterd -N --log-file="$0"`;
    const log = `${directory}/glusterd.log`;
    const child = spawn(name, [...values, "unshare", "--mount", "sh", "-c", script, log], { stdio: "ignore" });
    endWithParent(child);
    const gluster = new GlusterFs(child.pid as number, mounts);
    const untilMs = performance.now() + START_MS_MAX;
    while (!(await gluster.tell("pool", "list").catch(() => undefined))) {
      if (performance.now() > untilMs) throw new Error(`glusterd did not start; see ${log}`);
      await sleep(50);
    }
    await gluster.tell("volume", "create", NAME, ...bricks.map((brick) => `${SERVER}:${brick}`), "force");
    await gluster.tell("volume", "start", NAME);
    for (const [at, mount] of mounts.entries()) {
      cleanup.defer(() => command("umount", "--lazy", mount));
      const options = [
        `--volfile-server=${SERVER}`,
        `--volfile-id=${NAME}`,
        `--log-file=${directory}/client-${at}.log`,
      ];
      await hosts.run(hosts.host(at), "glusterfs", ...options, mount);
    }
    return gluster;
  }

  private tell(...words: readonly string[]): Promise<string> {
    const where = ["--target", String(this.daemon), "--net", "--mount"];
    return command("nsenter", ...where, "gluster", "--mode=script", ...words);
  }

  async restartServer(): Promise<void> {
    const old = await this.brick();
    await kill(old);
    // glusterd starts a new process only once it has noticed that the old one has gone.
    for (let pid = old; pid === 0 || pid === old; pid = await this.brick()) {
      await this.tell("volume", "start", NAME, "force");
      await sleep(100);
    }
  }

  async requests(): Promise<number> {
    this.counting ??= this.tell("volume", "profile", NAME, "start");
    await this.counting;
    const table = await this.tell("volume", "profile", NAME, "info", "cumulative");
    // FORGET is no request: the brick drops an inode from its own cache.
    return [...table.matchAll(/ (\d+) +(?!FORGET)[A-Z]+$/gm)].reduce((sum, [, calls]) => sum + Number(calls), 0);
  }

  /** The process that holds the files; 0 when none runs. */
  private async brick(): Promise<number> {
    return Number(/^Pid\s*:\s*(\d+)/m.exec(await this.tell("volume", "status", NAME, "detail"))?.[1] ?? 0);
  }
}
