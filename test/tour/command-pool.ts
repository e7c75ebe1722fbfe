import { type ChildProcess, fork } from "node:child_process";
import { type Cleanup, endWithParent } from "../support/cleanup.js";
import type { CliRun } from "../support/cli.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import type { Program } from "./run.js";

const WORKER = new URL("./command-worker.js", import.meta.url);

export interface CommandOrder {
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

/**
 * Runs commands without a new process for each. They cannot run in the tour's own process, which is root and would hide
 * what an ordinary user may not do.
 */
export class CommandPool {
  private readonly idle: ChildProcess[] = [];

  constructor(
    private readonly cleanup: Cleanup,
    private readonly uid: number,
  ) {}

  program(order: CommandOrder): Program {
    return (output) => {
      const worker = this.idle.pop() ?? this.start();
      const ended = new Promise<number | string>((resolve) => {
        const died = (why: unknown) => resolve(`the end of its worker (${why})`);
        worker.once("exit", died).once("message", ({ code, stdout, stderr }: CliRun) => {
          this.idle.push(worker.off("exit", died));
          Object.assign(output, { stdout, stderr });
          resolve(code!);
        });
        worker.send(order, (error) => error && died(error));
      });
      return { ended, kill: (signal) => worker.kill(signal) };
    };
  }

  private start(): ChildProcess {
    const user = IS_ROOT && { uid: this.uid, gid: this.uid };
    const worker = fork(WORKER, { ...user, execArgv: [], stdio: ["ignore", "ignore", "inherit", "ipc"] });
    endWithParent(worker);
    const exited = new Promise((resolve) => worker.once("exit", resolve));
    this.cleanup.defer(() => {
      worker.kill("SIGKILL");
      return exited;
    });
    return worker;
  }
}
