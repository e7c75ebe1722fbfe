import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import path from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { COMMITS } from "../../test/redis/first-version.js";
import type { Cleanup } from "../../test/support/cleanup.js";
import { redisServer } from "../../test/support/redis.js";
import { tempVolume } from "../../test/support/volume.js";
import { run } from "../contenders/job.js";
import { processorUs } from "../processor-time.js";
import { Served } from "../trees/served.js";

export const OWN_CHECKOUT = fileURLToPath(new URL("../../../", import.meta.url));
const COMMAND = "clients/cli/bundle/safefile.cjs";

/** The directory of a built checkout: `name` itself, or a build of that released version, which is kept in `.tools`. */
export async function checkoutOf(name: string): Promise<string> {
  if (!Object.hasOwn(COMMITS, name)) return path.resolve(name);
  const top = path.join(OWN_CHECKOUT, ".tools/releases", name);
  if (existsSync(path.join(top, COMMAND))) return top;
  await rm(top, { recursive: true, force: true });
  await run({ command: ["git", "clone", "--shared", "--no-checkout", OWN_CHECKOUT, top] });
  await run({ command: ["git", "checkout", COMMITS[name as keyof typeof COMMITS]], cwd: top });
  await run({ command: ["make", "build"], cwd: top });
  return top;
}

/** Processor seconds. The server's are those of the replica and its Redis. */
export interface ProcessorCost {
  readonly server: number;
  readonly command: number;
}

/** The server and the command of one checkout, with default settings, on a new volume. */
export class RunningCheckout {
  private constructor(
    private readonly top: string,
    readonly volume: string,
    /** The command's working directory, beside the volume. */
    readonly scratch: string,
    private readonly server: { readonly pid: number; readonly address: string },
  ) {}

  static async start(cleanup: Cleanup, top: string): Promise<RunningCheckout> {
    const scratch = await tempVolume(cleanup);
    const volume = path.join(scratch, "volume");
    await mkdir(volume);
    const env = { SAFEFILE_LISTEN: "127.0.0.1:0", SAFEFILE_VOLUME_ROOT: volume, REDIS_SERVER_BIN: redisServer() };
    const child = spawn("sh", ["-c", 'exec "$0" "$1" 2>&1', process.execPath, path.join(top, "dist/services/run.js")], {
      cwd: scratch,
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "inherit"],
    });
    const exited = once(child, "exit");
    cleanup.defer(async () => void (child.kill() && (await exited)));
    const ready = Promise.withResolvers<string | undefined>();
    createInterface(child.stdout)
      .on("line", (line) => /ready at (\S+)\. /.test(line) && ready.resolve(/ready at (\S+)\. /.exec(line)?.[1]))
      .on("close", () => ready.resolve(undefined));
    const address = await ready.promise;
    if (!address) throw new Error(`The server of ${top} did not start. Is that checkout built?`);
    return new RunningCheckout(top, volume, scratch, { pid: child.pid as number, address });
  }

  settle(): Promise<void> {
    return new Served(this.volume, this.server).settle();
  }

  /** Runs the command `safefile`. Throws unless it exits with 0. */
  async run(...words: string[]): Promise<ProcessorCost & { readonly output: string }> {
    const { pid, address } = this.server;
    const command = [process.execPath, path.join(this.top, COMMAND), "--address", address, ...words];
    let output = "";
    const beforeUs = processorUs(pid);
    const onOutput = (text: string): void => {
      output += text;
    };
    await run({ command: ["bash", "-c", '"$@" && times', "bash", ...command], cwd: this.scratch, onOutput });
    const server = (processorUs(pid) - beforeUs) / 1e6;
    // The last line of `times` has the user and system time of the shell's children.
    const times = [...output.matchAll(/(\d+)m([\d.]+)s/g)].slice(-2);
    return { server, command: times.reduce((sum, [, min, s]) => sum + 60 * Number(min) + Number(s), 0), output };
  }
}
