import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { ROOT } from "../../scripts/packages/contents.js";
import { whyNoGo } from "../../scripts/packages/mount.js";
import { type Cleanup, endWithParent } from "../support/cleanup.js";
import { MAIN, NODE, tempDir } from "../support/cli.js";
import { asUser, giveToOrdinaryUser, IS_ROOT } from "../support/ordinary-user.js";

export const GO_SCRIPT = path.join(ROOT, "clients/go/dev.sh");

/** Why no mount can be tested here, with these further programs; false when one can. */
export function whyNoMount(...tools: string[]): string | false {
  if (!IS_ROOT) return "a mount namespace needs root";
  if (!existsSync("/dev/fuse")) return "this machine has no /dev/fuse";
  const missing = ["fusermount", ...tools].find((tool) => spawnSync("sh", ["-c", `command -v ${tool}`]).status !== 0);
  return missing ? `${missing} is not installed` : whyNoGo();
}

export interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A program that runs on the host. */
export class Running {
  stdout = "";
  stderr = "";
  readonly ended: Promise<Ended>;

  constructor(readonly child: ChildProcess) {
    endWithParent(child);
    child.stdout?.setEncoding("latin1").on("data", (text) => (this.stdout += text));
    child.stderr?.setEncoding("utf8").on("data", (text) => (this.stderr += text));
    this.ended = once(child, "close").then(([code]) => ({ code, stdout: this.stdout, stderr: this.stderr }));
  }

  /** Waits until it has printed this, on either stream. */
  async prints(wanted: RegExp): Promise<this> {
    const { stdout, stderr } = this.child;
    await new Promise<void>((resolve, reject) => {
      const look = (): void => void ((wanted.test(this.stdout) || wanted.test(this.stderr)) && resolve());
      for (const stream of [stdout, stderr]) stream?.on("data", look);
      look();
      const fail = (): void => reject(new Error(`It has not printed ${wanted}, but:\n${this.stderr}`));
      void this.ended.then(fail);
      setTimeout(fail, 120_000).unref();
    });
    return this;
  }

  /** A number in one of its files in /proc. */
  count(file: "io" | "status", field: string): number {
    return Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${this.child.pid}/${file}`, "utf8"))?.[1]);
  }
}

/**
 * Where an ordinary user mounts: a mount namespace with a /dev/fuse that all may open, as on a usual host. Many
 * containers keep theirs for root. No mount outlives the namespace. The working directory has an empty directory
 * `past`.
 */
export class Host {
  private constructor(
    private readonly cleanup: Cleanup,
    readonly home: string,
    private readonly pid: number,
    private readonly env: Readonly<Record<string, string>>,
  ) {}

  /** `env` is for all its programs. */
  static async start(cleanup: Cleanup, env: Readonly<Record<string, string>>): Promise<Host> {
    const home = await tempDir(cleanup);
    for (const name of ["bin", "dev", "past"]) mkdirSync(path.join(home, name));
    await promisify(execFile)("flock", ["--close", GO_SCRIPT, GO_SCRIPT, "mount"]);
    copyFileSync(path.join(ROOT, "clients/go/bin/safefile-mount"), path.join(home, "bin/safefile-mount"));
    giveToOrdinaryUser(home);
    const script = `mount -t tmpfs none dev; mknod -m 666 dev/fuse c 10 229; mount --bind dev/fuse /dev/fuse
      echo ready; exec cat`;
    const holder = new Running(spawn("unshare", ["--mount", "sh", "-ec", script], { cwd: home }));
    cleanup.defer(() => holder.child.kill("SIGKILL") && holder.ended);
    await holder.prints(/ready/);
    return new Host(cleanup, home, holder.child.pid!, env);
  }

  /** Starts a program as the ordinary user. */
  start(...words: string[]): Running {
    const env = { PATH: `${this.home}/bin:${process.env.PATH}`, HOME: this.home, LC_ALL: "C", ...this.env };
    const entry = [`--target=${this.pid}`, "--mount", "--wd", ...asUser(), "env", "-C", this.home];
    const running = new Running(spawn("nsenter", [...entry, ...words], { env }));
    this.cleanup.defer(() => running.child.kill("SIGKILL") && once(running.child, "exit"));
    return running;
  }

  /** Mounts at `past`. */
  mount(...options: string[]): Promise<Running> {
    return this.start("safefile-mount", ...options, "past").prints(/The past is in/);
  }

  /** The same by `safefile mount`. */
  mountByCommand(...options: string[]): Promise<Running> {
    return this.start(NODE, MAIN, "mount", ...options, "past").prints(/The past is in/);
  }

  try(script: string): Promise<Ended> {
    return this.start("timeout", "300", "bash", "--norc", "-euo", "pipefail", "-c", script).ended;
  }

  /** Runs a script that must succeed, and returns its output. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(script);
    assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Runs a script that must fail, and returns its errors. */
  async fails(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(script);
    assert.notEqual(code, 0, `${script}\n${stdout}`);
    return stderr;
  }

  /** Type, mode, owner, time, size and target of all in a tree. The sizes of directories are the file system's own. */
  describe(tree: string): Promise<string> {
    const common = "%p %y %m %U:%G %T@";
    return this.run(`cd "${tree}"; find . -type d -printf '${common}\\n' -o -printf '${common} %s %l\\n' | sort`);
  }

  isMounted(): boolean {
    return readFileSync(`/proc/${this.pid}/mounts`, "utf8").includes(`${this.home}/past `);
  }
}
