import { type ChildProcess, spawn, spawnSync } from "node:child_process";

/** Removes the directory $1. It may hold read-only directories, and a killed replica may finish one more file call. */
const REMOVE = `for pause in 0 0 1 1 1; do sleep $pause; rm -rf -- "$1" && break; chmod -R u+rwX -- "$1"; done`;
/** Each line of stdin lists all running children. The kernel closes stdin when this process ends. */
const KILL = `trap '' HUP INT TERM; pids=; while read -r line; do pids=$line; done; [ -z "$pids" ] || kill -KILL $pids`;

/** A shell that kills the children of this process and removes its temporary directory, even after a SIGKILL. */
export class Watchdog {
  readonly #pids = new Set<number>();
  readonly #pipe: NodeJS.WritableStream;

  constructor(temporary: string | undefined) {
    const argumentsOf = (script: string) => ["-c", script, "safefile-watchdog", temporary ?? ""];
    // In its own process group, so that it survives a kill of this one.
    const shell = spawn("/bin/sh", argumentsOf(temporary ? `${KILL}; ${REMOVE}` : KILL), {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    this.#pipe = shell.stdin.on("error", () => undefined);
    // A caller that has waited for an orderly end must find the directory gone.
    if (temporary) process.on("exit", () => spawnSync("/bin/sh", argumentsOf(REMOVE), { stdio: "ignore" }));
  }

  watch(child: ChildProcess): void {
    const { pid } = child;
    if (pid === undefined) return;
    this.#pids.add(pid);
    this.#send();
    // The kernel may give the id of an ended child to another program.
    child.once("exit", () => {
      this.#pids.delete(pid);
      this.#send();
    });
  }

  #send(): void {
    this.#pipe.write(`${[...this.#pids].join(" ")}\n`);
  }
}
