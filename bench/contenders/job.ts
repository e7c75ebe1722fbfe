import { spawn } from "node:child_process";
import { readdir, readFile, stat } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { endWithParent } from "../../test/support/cleanup.js";

/** The cost of handling some bytes with another program. */
export interface Figures {
  readonly seconds: number;
  readonly bytesPerSecond: number;
  /** The user and system time of the command itself. Later write-back by the kernel does not count. */
  readonly processorSeconds: number;
  readonly maxRssMiB: number;
}

export interface Job {
  readonly command: readonly [string, ...string[]];
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Hears the standard output. */
  readonly onOutput?: (text: string) => void;
  /** The file system of this path is synced afterwards, and the time for that counts. */
  readonly synced?: string;
}

/** How often the command's resource use is read. After the command has ended, it would be too late. */
const POLL_MS = 10;
/** Linux reports processor time in hundredths of a second, whatever its internal clock is. */
const TICKS_A_SECOND = 100;

export async function timed(bytes: number, job: Job): Promise<Figures> {
  const startMs = performance.now();
  const { processorSeconds, maxRssMiB } = await run(job);
  if (job.synced) await run({ command: ["sync", "-f", job.synced] });
  const seconds = (performance.now() - startMs) / 1000;
  return { seconds, bytesPerSecond: bytes / seconds, processorSeconds, maxRssMiB };
}

/** The total size of all files in `tree`. */
export async function bytesIn(tree: string): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(tree, { recursive: true, withFileTypes: true }))
    if (entry.isFile()) bytes += (await stat(path.join(entry.parentPath, entry.name))).size;
  return bytes;
}

type Usage = Pick<Figures, "processorSeconds" | "maxRssMiB">;

/** Runs a command to its end. Throws with its output if it fails. */
export async function run({ command: [file, ...args], cwd, env, onOutput }: Omit<Job, "synced">): Promise<Usage> {
  const child = spawn(file, args, {
    stdio: ["ignore", onOutput ? "pipe" : "ignore", "pipe"],
    cwd,
    env: { ...process.env, ...env },
  });
  endWithParent(child);
  if (onOutput) child.stdout?.setEncoding("utf8").on("data", onOutput);
  let said = "";
  child.stderr?.on("data", (chunk: Buffer) => {
    said = (said + chunk.toString()).slice(-4_096);
  });
  let over = false;
  const ended = new Promise<string | number | null>((resolve) => {
    child.once("error", ({ message }) => resolve(message));
    child.once("close", (code, signal) => resolve(signal ?? code));
  }).finally(() => {
    over = true;
  });
  let usage: Usage = { processorSeconds: 0, maxRssMiB: 0 };
  while (!over) {
    usage = (await usageOf(child.pid)) ?? usage;
    await Promise.race([ended, sleep(POLL_MS)]);
  }
  const how = await ended;
  if (how !== 0) throw new Error(`${file} ${args.join(" ")} ended with ${how}:\n${said}`);
  return usage;
}

export async function usageOf(pid: number | undefined): Promise<Usage | undefined> {
  try {
    const [stat, status] = await Promise.all([
      readFile(`/proc/${pid}/stat`, "utf8"),
      readFile(`/proc/${pid}/status`, "utf8"),
    ]);
    // The name, in parentheses, may contain spaces. So this counts from the field after it.
    const [, , , , , , , , , , , user, system] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const peakKiB = /^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1];
    // A process that has ended, but was not waited for yet, has no memory any more.
    if (peakKiB === undefined) return undefined;
    return {
      processorSeconds: (Number(user) + Number(system)) / TICKS_A_SECOND,
      maxRssMiB: Number(peakKiB) / 1024,
    };
  } catch {
    return undefined;
  }
}
