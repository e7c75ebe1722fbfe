/** Builds and runs the image with buildah, which needs neither a registry nor a container engine. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { type Program, startCommand } from "../demo/program.js";
import type { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import type { ContainerSpec } from "./deployments.js";
import { BASH, ROOT, run } from "./machine.js";

export function whyNoTool(...tools: string[]): string | false {
  if (spawnSync("unshare", ["--mount", "--net", "true"]).status !== 0) return "namespaces need root";
  const missing = tools.filter((tool) => spawnSync(tool, ["--version"]).error);
  return missing.length > 0 && `not installed: ${missing.join(", ")}`;
}

export interface Container {
  readonly main: Program;
  shell(script: string): Promise<string>;
  checkHealth(): Promise<string>;
  /** Sends the stop signal of the image to its entry point. */
  stop(): void;
  /** Kills all its processes at once. */
  kill(): Promise<void>;
}

/** Those nearest to `pid` come first. */
export function descendantsOf(pid: number): number[] {
  const lists = globSync(`/proc/${pid}/task/*/children`).map((file) => spawnSync("cat", [file]).stdout.toString());
  const children = lists.join(" ").split(" ").filter(Boolean).map(Number);
  return [...children, ...children.flatMap(descendantsOf)];
}

/** The images `base` and `safefile`. They are in the memory of a mount namespace, and vanish with it. */
export class Images {
  private constructor(
    /** The beginning of a command that runs in that namespace. */
    readonly enter: readonly string[],
  ) {}

  static async withBase(cleanup: Cleanup): Promise<Images> {
    const dir = await tempVolume(cleanup);
    const memory = path.join(dir, "memory");
    const storage = `[storage]\ndriver = "overlay"\ngraphroot = "${memory}/graph"\nrunroot = "${memory}/run"\n`;
    await writeFile(path.join(dir, "storage.conf"), storage);
    // The namespace's copies of other tests' mounts would keep their file systems in use.
    const hold = `findmnt -rno TARGET | grep /safefile- | xargs -r umount --lazy --no-canonicalize
      chmod 755 "$0/" && mkdir "$1" && mount -t tmpfs images "$1" && echo ready && exec sleep infinity`;
    const holder = startCommand(cleanup, ["unshare", "--mount", "sh", "-c", hold, dir, memory]);
    await holder.waitFor(/ready/);
    const variables = [`CONTAINERS_STORAGE_CONF=${dir}/storage.conf`, `TMPDIR=${memory}`, "BUILDAH_ISOLATION=chroot"];
    const images = new Images(["nsenter", `--mount=/proc/${holder.pid}/ns/mnt`, "env", ...variables]);
    await images.shell(
      `mkdir -p "$1" && cd "$1"
      [ -f bookworm.tar ] || { mmdebstrap --quiet --variant=apt bookworm $$.tar; mv $$.tar bookworm.tar; }
      base=$(buildah from scratch); buildah add "$base" bookworm.tar /; buildah commit --rm "$base" localhost/base`,
      `${ROOT}/.tools`,
    );
    return images;
  }

  async shell(script: string, ...args: string[]): Promise<string> {
    return (await run([...this.enter, ...BASH, script, "bash", ...args])).trim();
  }

  async build(packages: string): Promise<void> {
    const options = "--format docker --pull-never --build-arg BASE=localhost/base -t localhost/safefile";
    await this.shell(`buildah bud ${options} -f "$1/Containerfile" "$2"`, ROOT, packages);
  }

  /**
   * Starts a container with a read-only root, no capabilities and its own process ids. Its volumes and files are in
   * `dir`. `network` is the beginning of a command that runs in its network namespace.
   */
  async start(cleanup: Cleanup, spec: ContainerSpec, dir: string, network: readonly string[]): Promise<Container> {
    const { config } = JSON.parse(await this.shell("buildah inspect --type image localhost/safefile")).Docker;
    // With both the image's VOLUME and a --volume at one place, buildah may mount either.
    const create = () =>
      this.shell('c=$(buildah from --pull-never localhost/safefile); buildah config --volume /data- "$c"; echo "$c"');
    const root = await this.shell(`buildah mount ${await create()}`);
    const options = ["--cap-drop=all", "--no-hosts", `--hostname=${spec.name}`];
    for (const [key, value] of Object.entries(spec.env ?? {})) options.push(`--env=${key}=${value}`);
    for (const [at, file] of Object.entries(spec.files ?? {})) options.push(`--volume=${dir}/${file}:${at}:ro`);
    for (const [at, volume] of Object.entries(spec.volumes)) {
      // As in Docker, a new volume gets the owner of the image's directory.
      await this.shell('[ -d "$2" ] || cp -a "$1" "$2"', root + at, `${dir}/${volume}`);
      options.push(`--volume=${dir}/${volume}:${at}`);
    }
    const places = ["/run/.containerenv", "/etc/hostname", "/etc/resolv.conf", ...Object.keys(spec.files ?? {})];
    await this.shell('root=$1; shift; for at; do install -D /dev/null "$root$at"; done', root, ...places);
    // `buildah run` has no --read-only, so each directory of the root is a read-only volume. Only root could write "/".
    for (const at of (await this.shell('find "$1" -mindepth 1 -maxdepth 1 -type d -printf "/%f "', root)).split(" "))
      if (!(at in spec.volumes) && !["/dev", "/proc", "/sys"].includes(at))
        options.push(`--volume=${root}${at}:${at}:ro`);

    const unshare = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
    const within = (name: string) => [...network, ...this.enter, ...unshare, "buildah", "run", ...options, name, "--"];
    // buildah removes mount points when a command ends, so other commands get a working container of their own.
    const inside = within(await create());
    const words = [...(spec.entrypoint ?? config.Entrypoint), ...(spec.args ?? (spec.entrypoint ? [] : config.Cmd))];
    const main = startCommand(cleanup, [...within(await create()), ...words]);
    let hasEnded = false;
    void main.exited.then(() => {
      hasEnded = true;
    });
    const kill = async (): Promise<void> => {
      // Its number may belong to another process by now.
      if (hasEnded) return;
      // unshare ends when all processes of the namespace have gone.
      const [first] = descendantsOf(main.pid);
      if (first === undefined) main.signal("SIGKILL");
      else process.kill(first, "SIGKILL");
      await main.exited;
    };
    cleanup.defer(kill);
    return {
      main,
      kill,
      shell: (script) => run([...inside, ...BASH, script]),
      checkHealth: () => run([...inside, ...(spec.health ?? ["sh", "-c", config.Healthcheck.Test[1]])]),
      stop() {
        const pid = descendantsOf(main.pid).find(
          (each) => readFileSync(`/proc/${each}/comm`, "utf8").trim() === words[0],
        );
        assert.ok(pid, main.output());
        process.kill(pid, config.StopSignal);
      },
    };
  }
}
