import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type Cleanup, endWithParent } from "../support/cleanup.js";

/** It opens each path by its name, as a user could who may enter a directory but not list it. */
const PROGRAM = `
const { readFileSync } = require("node:fs");
let paths = [], seen = new Set();
const read = (path) => { try { return [[path, readFileSync(path, "utf8")]]; } catch { return []; } };
const pass = (some) => Object.fromEntries(some.flatMap(read));
setInterval(() => Object.values(pass(paths)).forEach((text) => seen.add(text)), 1);
process.on("message", ({ watch, look }) => {
  const now = pass(look ?? (paths = watch ?? paths));
  process.send({ now, seen: look ? [] : [...seen, ...Object.values(now)] });
  if (!look) seen = new Set();
});`;

type Contents = Readonly<Record<string, string>>;

/** Another real user, who tries to read some paths all the time. Needs root. */
export class Reader {
  private readonly child: ChildProcess;

  constructor(
    cleanup: Cleanup,
    readonly name: string,
    user: { readonly uid: number; readonly gid: number },
  ) {
    this.child = spawn(process.execPath, ["-e", PROGRAM], {
      ...user,
      env: {},
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    endWithParent(this.child);
    cleanup.defer(() => this.child.kill("SIGKILL"));
  }

  /** From now on it tries these paths. */
  async watch(paths: readonly string[]): Promise<void> {
    await this.ask({ watch: paths });
  }

  /** What it can read now, by path, and all contents that it has read since the last report. */
  report(): Promise<{ now: Contents; seen: string[] }> {
    return this.ask({});
  }

  /** What it can read of other paths. */
  async look(paths: readonly string[]): Promise<Contents> {
    return (await this.ask({ look: paths })).now;
  }

  private async ask(message: object): Promise<{ now: Contents; seen: string[] }> {
    this.child.send(message);
    return (await once(this.child, "message"))[0];
  }
}
