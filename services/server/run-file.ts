import type { ChildProcess } from "node:child_process";
import { constants, fstatSync, ftruncateSync, openSync, readFileSync, readlinkSync, writeSync } from "node:fs";
import { constants as os } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { getSystemErrorName } from "node:util";
import koffi from "koffi";
import { passing } from "../config/refused-start.js";
import { isFull } from "../volume/reserve/reserve-use.js";
import { jsonFields } from "./json-fields.js";
import { StartError } from "./start-error.js";

const ORPHAN_STOP_MS_MAX = 15_000;
const LOCK_EX = 2;
const LOCK_NB = 4;
const flock = koffi.load("libc.so.6").func("int flock(int fd, int operation)");

/**
 * Describes the command that uses a `RunFile`, for messages. A *run* is one execution of that command, together with
 * its child processes: Redis and the replicas.
 */
interface Launcher {
  /** The command's name, such as "make run". */
  readonly command: string;
  /** A line that is appended to the error if another run is already active. */
  readonly advice?: string;
  readonly notices: NodeJS.WritableStream;
}

/** Identifies a process by its pid and its start time, which guards against pid reuse. */
interface ProcessName {
  readonly pid: number;
  /** Clock ticks from the start of the host to that of the process. */
  readonly startTicks: string;
}

function nameOf(pid: number): ProcessName | undefined {
  try {
    // The command name (field 2) may contain spaces, so split after its closing parenthesis. `fields[0]` is then field
    // 3, the state, and `fields[19]` is field 22, the start time.
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fields[0] === "Z" ? undefined : { pid, startTicks: fields[19] ?? "" };
  } catch {
    return undefined;
  }
}

const isAlive = ({ pid, startTicks }: ProcessName): boolean => nameOf(pid)?.startTicks === startTicks;

/**
 * A pid file that lists this process and its child processes. It is locked with flock(2), which keeps a second run from
 * starting, even in another container. If this process is killed, the kernel releases the lock, and the next run reads
 * the file to terminate the orphaned children.
 */
export class RunFile {
  #children: ProcessName[] = [];
  /**
   * The boot id, the PID namespace, and the device and inode of this file. It is stored with the pids, and a later run
   * trusts those pids only if its own scope is the same. After a reboot, in another container or in a copy of the file,
   * they would name unrelated processes.
   */
  readonly #scope: string;

  private constructor(private readonly fd: number) {
    const { dev, ino } = fstatSync(fd, { bigint: true });
    const bootId = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    this.#scope = `${bootId} ${readlinkSync("/proc/self/ns/pid")} ${dev}:${ino}`;
  }

  /** Throws StartError while another run holds the file. */
  static async take(file: string, volume: string, launcher: Launcher): Promise<RunFile> {
    const { command, advice } = launcher;
    const fd = openSync(file, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
    const errno = flock(fd, LOCK_EX | LOCK_NB) === 0 ? 0 : koffi.errno();
    const taken = new RunFile(fd);
    const fields = jsonFields(readFileSync(fd, "utf8"));
    const holder = fields.scope === taken.#scope ? (fields as { pid: number; children: ProcessName[] }) : undefined;
    if (errno === os.errno.EWOULDBLOCK) {
      const refusal = holder
        ? `(process ${holder.pid}) serves ${volume}. Use that one, or end it with: kill ${holder.pid}`
        : `serves ${volume}, perhaps in another container or on another host. Use that one, or end it.`;
      throw passing(new StartError(`Another \`${command}\` ${refusal}${advice ? `\n${advice}` : ""}`));
    }
    if (errno !== 0)
      throw new StartError(`${file} cannot be locked (${getSystemErrorName(-errno)}): its file system needs flock.`);
    // End the children in reverse order: the replica needs a running Redis to shut down cleanly.
    for (const child of holder?.children.toReversed() ?? []) await endOrphan(child, launcher);
    taken.#write();
    return taken;
  }

  /** Adds a child process to the file, and removes those that have ended. */
  add({ pid }: ChildProcess): void {
    const name = pid === undefined ? undefined : nameOf(pid);
    this.#children = [...this.#children.filter(isAlive), ...(name ? [name] : [])];
    this.#write();
  }

  /**
   * Empties the file at shutdown. The file is not unlinked: another run may already have opened it, and would lock the
   * unlinked inode while a third run creates and locks a new file.
   */
  release(): void {
    ftruncateSync(this.fd, 0);
  }

  /**
   * Replaces the file's content with a single write. The text is padded with spaces to the old length, so no truncation
   * is needed, and a kill leaves either the old content or the new.
   */
  #write(): void {
    const text = JSON.stringify({ scope: this.#scope, pid: process.pid, children: this.#children });
    try {
      writeSync(this.fd, text.padEnd(fstatSync(this.fd).size), 0);
    } catch (error) {
      // Ignore a full disk: the lock works without the file's content, and the server must start on a full volume
      // (I20).
      if (!isFull(error)) throw error;
    }
  }
}

async function endOrphan(child: ProcessName, { command, notices }: Launcher): Promise<void> {
  if (!isAlive(child)) return;
  notices.write(`Ending process ${child.pid}, which an earlier \`${command}\` left behind.\n`);
  signalUnlessGone(child, "SIGTERM");
  for (const untilMs = performance.now() + ORPHAN_STOP_MS_MAX; isAlive(child); await sleep(50))
    if (performance.now() > untilMs) signalUnlessGone(child, "SIGKILL");
}

function signalUnlessGone({ pid }: ProcessName, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
