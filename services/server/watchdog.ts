import { type ChildProcess, spawn, spawnSync } from "node:child_process";

/**
 * A shell script that removes the directory $1. It retries, with a chmod in between, because subdirectories may be
 * read-only, and a killed replica may still complete one file call.
 */
const REMOVE = `for pause in 0 0 1 1 1; do sleep $pause; rm -rf -- "$1" && break; chmod -R u+rwX -- "$1"; done`;
/**
 * A shell script that reads lines from this process, each with the pids of all running children. Its stdin reaches EOF
 * when this process ends. The script then kills the pids of the last line.
 */
const KILL = `trap '' HUP INT TERM; pids=; while read -r line; do pids=$line; done; [ -z "$pids" ] || kill -KILL $pids`;

/**
 * Runs a background shell that cleans up after this process has ended, even by SIGKILL. The shell kills the watched
 * child processes, and removes the directory `temporary` if one is given.
 */
export class Watchdog {
  readonly #pids = new Set<number>();
  readonly #pipe: NodeJS.WritableStream;

  constructor(temporary: string | undefined) {
    const argumentsOf = (script: string) => ["-c", script, "safefile-watchdog", temporary ?? ""];
    // The shell gets its own process group, so that it survives when the group of this process is killed.
    const shell = spawn("/bin/sh", argumentsOf(temporary ? `${KILL}; ${REMOVE}` : KILL), {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    this.#pipe = shell.stdin.on("error", () => undefined);
    // On a normal exit, remove the directory synchronously, so that it is gone when a waiting parent process continues.
    if (temporary) process.on("exit", () => spawnSync("/bin/sh", argumentsOf(REMOVE), { stdio: "ignore" }));
  }

  watch(child: ChildProcess): void {
    const { pid } = child;
    if (pid === undefined) return;
    this.#pids.add(pid);
    this.#send();
    // Forget a child that has exited. Its pid may be reused, and the shell would then kill an unrelated process.
    child.once("exit", () => {
      this.#pids.delete(pid);
      this.#send();
    });
  }

  #send(): void {
    this.#pipe.write(`${[...this.#pids].join(" ")}\n`);
  }
}
