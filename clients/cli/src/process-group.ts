import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, readdirSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";

const POLL_MS = 250;
/** The initial polling interval once the shell has exited. */
const END_POLL_MS = 25;
/**
 * The script of a watchdog process, which kills the command's processes if this process dies. This process writes the
 * current pids to the watchdog's stdin, one list per line. At EOF, the watchdog kills the pids of the last line.
 */
const WATCHDOG = `while read -r line; do last=$line; done
[ -z "$last" ] || { kill -s TERM -- $last; sleep 0.5; kill -s KILL -- $last; }`;
/**
 * Shell code that runs before the command's script. It waits for a line on descriptor 3, which this process sends after
 * it has given the shell's pid to the watchdog. If this process dies before that, the read fails and the shell exits.
 * So the command never runs without the watchdog knowing it.
 */
const START_GATE = "(read -r line) <&3 || exit; exec 3<&-; ";

export interface ShellCommand {
  /** The program and its options. */
  readonly shell: readonly string[];
  readonly script: string;
  /** The script's positional parameters, starting with `$0`. */
  readonly args?: readonly string[];
}

interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** The process has exited but has not been reaped. In a container that may never happen. */
  readonly isZombie: boolean;
}

/**
 * Runs a shell command and tracks its members: the shell and all processes that it starts. No member outlives this
 * process, even if this process is killed.
 *
 * Without a terminal, the command gets its own process group, which identifies the members.
 *
 * With a terminal, the command must be able to ask for a password and to receive Ctrl-C and Ctrl-Z. But Node can create
 * a process group only with a new session, which has no terminal. So the command stays in the group of this process,
 * which may also hold the other programs of a pipeline. Members are then recognized by their ancestry or, once a parent
 * has exited, by the variable `mark` in their environment.
 */
export class ProcessGroup {
  readonly #watchdog = spawn("/bin/sh", ["-c", WATCHDOG], { stdio: ["pipe", "ignore", "ignore"], detached: true });
  readonly #shell: ChildProcess;
  readonly #exited: Promise<unknown>;
  #members = new Set<number>();
  /** Processes known not to be members, which later polls skip. */
  #strangers = new Set<number>();
  /** The id of this process's group if the command runs in it. Undefined if the command has its own group. */
  readonly #shared: number | undefined;

  /** `mark` is an entry of `env`, as NAME=VALUE, that no other process has. */
  constructor(
    { shell: [program, ...options], script, args = [] }: ShellCommand,
    env: NodeJS.ProcessEnv,
    private readonly mark: string,
    stdout: "inherit" | "pipe" = "inherit",
  ) {
    this.#watchdog.on("error", () => undefined).unref();
    this.#watchdog.stdin.on("error", () => undefined);
    const isShared = hasTerminal();
    if (isShared) this.#shared = processesOf((pid) => pid === process.pid).all[0]?.group;
    const words = [...options, "-c", START_GATE + script, ...args];
    this.#shell = spawn(program!, words, { stdio: ["inherit", stdout, "inherit", "pipe"], env, detached: !isShared });
    this.#exited = once(this.#shell, "exit");
    if (this.#shell.pid === undefined) return;
    const gate = (this.#shell.stdio[3] as Writable).on("error", () => undefined);
    this.#keep(new Set([this.#shell.pid]), () => gate.end("\n"));
  }

  /** The output of the command, if it goes to a pipe. */
  get stdout(): Readable | null {
    return this.#shell.stdout;
  }

  /** Waits until the shell and all other members have ended. Returns the exit code of the shell. */
  async ended(): Promise<number> {
    // In a shared process group, members are recognized by their parent pid, which changes when the parent exits. So
    // poll while the command runs, to record children while their parents are still alive.
    const poll = this.#shared === undefined ? undefined : setInterval(() => this.#poll(), POLL_MS);
    await this.#exited.finally(() => clearInterval(poll));
    // Stop only after two polls in a row find no member. A poll first lists the pids and then reads their details. If a
    // member forks and exits between those steps, that poll sees neither it nor its child.
    for (let waitMs = END_POLL_MS; this.#poll() || this.#poll(); waitMs = Math.min(POLL_MS, waitMs * 2))
      await sleep(waitMs);
    this.#watchdog.stdin.end("\n");
    const { exitCode, signalCode } = this.#shell;
    return exitCode ?? 128 + (signalCode ? constants.signals[signalCode] : 0);
  }

  /** Sends a signal to all members. SIGCONT follows, so that a stopped process wakes up and handles the signal. */
  signal(name: NodeJS.Signals): void {
    if (this.#shared !== undefined) this.#poll();
    for (const target of this.#targets)
      try {
        process.kill(target, name);
        process.kill(target, "SIGCONT");
      } catch {
        // The process has exited already.
      }
  }

  /** The members as arguments for `kill`. A negative pid stands for a whole process group. */
  get #targets(): number[] {
    const own = this.#shell.pid === undefined ? [] : [-this.#shell.pid];
    return this.#shared === undefined ? own : [...own, ...this.#members];
  }

  /** Finds the present members, and says whether there are any. */
  #poll(): boolean {
    const { pids, all } = processesOf((pid) => !this.#strangers.has(pid));
    const members = new Set<number>();
    const isMember = ({ pid, parent, group }: Process): boolean => {
      // Every process in the group that the shell leads is a member. Check this even if the shell was started in the
      // group of this process, because an interactive shell moves itself into a new group.
      if (group === this.#shell.pid) return true;
      if (group !== this.#shared) return false;
      return this.#members.has(pid) || this.#members.has(parent) || members.has(parent) || this.#hasMark(pid);
    };
    const living = all.filter(({ isZombie }) => !isZombie);
    for (let before = -1; before !== members.size; ) {
      before = members.size;
      for (const each of living) if (isMember(each)) members.add(each.pid);
    }
    // Later polls skip the pids in `#strangers`, so never put a process of the shared group there. It may be a member
    // that this poll has missed, because its environment, which holds `mark`, is unreadable while it calls exec.
    const near = new Set(all.filter(({ group }) => group === this.#shared).map(({ pid }) => pid));
    this.#strangers = new Set(pids.filter((pid) => !members.has(pid) && !near.has(pid)));
    this.#keep(members);
    return members.size > 0;
  }

  #keep(members: Set<number>, onReported?: () => void): void {
    this.#members = members;
    this.#watchdog.stdin.write(`${this.#targets.join(" ")}\n`, onReported);
  }

  #hasMark(pid: number): boolean {
    return textOf(`/proc/${pid}/environ`).split("\0").includes(this.mark);
  }
}

function hasTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}

/** The ids of all processes, and the details of those that `isWanted` selects. */
function processesOf(isWanted: (pid: number) => boolean): { pids: number[]; all: Process[] } {
  if (!existsSync("/proc/self/stat")) {
    const table = execFileSync("ps", ["-A", "-o", "pid=", "-o", "stat=", "-o", "ppid=", "-o", "pgid="]).toString();
    const all = table.trim().split("\n").map(processOf);
    return { pids: all.map(({ pid }) => pid), all: all.filter(({ pid }) => isWanted(pid)) };
  }
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  // Remove the program's name, which is in parentheses, because it may contain spaces that would shift the fields.
  const lines = pids.filter(isWanted).map((pid) => textOf(`/proc/${pid}/stat`).replace(/\(.*\)/s, ""));
  return { pids, all: lines.filter((line) => line !== "").map(processOf) };
}

/** Parses a line that begins with the fields pid, state, parent pid and process group. */
function processOf(line: string): Process {
  const [pid, state = "", parent, group] = line.trim().split(/\s+/);
  return { pid: Number(pid), parent: Number(parent), group: Number(group), isZombie: /^[ZX]/.test(state) };
}

/** Reads a file in /proc. Returns "" if that fails, because the process has ended or belongs to another user. */
function textOf(file: string): string {
  try {
    return readFileSync(file, "latin1");
  } catch {
    return "";
  }
}
