import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { SafefileClient } from "@safefile/client";
import { MAIN, NODE, needsProcess } from "../support/cli.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import { commandOf } from "./completeness.js";
import { type Program, Run, spawned } from "./run.js";
import type { Caller, Stage } from "./stage.js";
import { assertSameTree, type Tree, treeAt } from "./tree.js";

const SERVER_MAIN = fileURLToPath(new URL("../../services/server/main.js", import.meta.url));
const RUNS_SHOWN = 3;

/** Steps by their titles. Each uses paths of its own on the volume, so that it can run after another has failed. */
export type Chapter = Readonly<Record<string, (context: StepContext) => Promise<void>>>;

/** A string is split at its spaces. */
type Words = string | readonly string[];

export interface Options {
  /** The exit code that the command must have; by default 0. */
  readonly code?: number;
  /** By default alice, who may do everything but administer. */
  readonly as?: Caller;
  /** By default the next host in turn. */
  readonly host?: number;
  readonly stdin?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * What one step of the tour works with. Each command goes to the next host, so one replica reads what the other has
 * just written. Nothing here repeats a command.
 */
export class StepContext {
  private turn = 0;
  private readonly runs: Run[] = [];
  /** When each host last ran something that may have changed the volume. */
  private readonly activeMs: number[];

  /** `local` is the working directory of all commands. The samples are ../small and ../large. */
  constructor(
    readonly stage: Stage,
    readonly local: string,
  ) {
    this.activeMs = stage.shares.map(() => performance.now());
  }

  /** Runs `safefile` to its end. */
  readonly run = async (words: Words, options: Options = {}): Promise<Run> => {
    const isPooled = this.stage.cell.isBrief === true && !needsProcess(split(words), options);
    const run = await this.command(split(words), options, isPooled).exits(options.code ?? 0);
    // Code 7 is the most that some commands can do, as beside an unreadable directory.
    if ([0, 7].includes(options.code ?? 0)) this.stage.commandsRun.add(commandOf(split(words)));
    return run;
  };

  readonly admin = (words: Words, options: Options = {}): Promise<Run> => this.run(words, { as: "admin", ...options });

  /** Starts `safefile`, as in a second terminal. */
  readonly start = (words: Words, options: Options = {}): Run => this.command(split(words), options, false);

  /** Runs a command that goes on until Ctrl-C, from its first line until `meanwhile` has ended. */
  readonly watching = async (words: Words, options: Options, meanwhile: (run: Run) => Promise<unknown>) => {
    const run = await this.start(words, options).prints(/\n/);
    await meanwhile(run);
    await run.interrupt();
    this.stage.commandsRun.add(commandOf(split(words)));
    return run;
  };

  /** Runs `safefile-server` with the replicas' settings. */
  readonly server = async (words: Words, { code = 0, host }: Options = {}): Promise<Run> => {
    const line = `safefile-server ${split(words).join(" ")}`;
    const env = { SAFEFILE_MIRROR_URL: this.stage.mirrorUrl, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE };
    const run = this.spawn(this.hostOf(host), line, [process.execPath, SERVER_MAIN, ...split(words)], { env });
    await run.exits(code);
    if (code === 0) this.stage.commandsRun.add(`safefile-server ${split(words)[0]}`);
    return run;
  };

  /** Runs a script in the local directory. */
  readonly shell = (script: string): Promise<Run> => this.spawn(undefined, script, ["sh", "-ec", script], {}).exits(0);

  /**
   * Lets another program change the directory `top` of the volume directly, and returns what that holds then. The
   * script runs in `top`; $SAMPLES has the samples. No replica can know of a change that its mount does not show yet,
   * so this waits for all mounts.
   */
  readonly outside = async (top: string, script: string, ignored: readonly string[] = []): Promise<Tree> => {
    const host = this.hostOf(undefined);
    const whole = `${this.stage.root(host)}/${top}`;
    const words = ["sh", "-ec", `mkdir -p "$0"; cd "$0"; ${script}`, whole] as const;
    await this.spawn(host, `cd ${top}; ${script}`, words, { env: { SAMPLES: this.stage.home } }).exits(0);
    const tree = await this.onMount(host, top, () => treeAt(whole, ignored));
    await this.shows(top, tree, ignored);
    return tree;
  };

  /** A program's client at the next host. */
  readonly client = (caller: Caller = "alice", host?: number): Promise<SafefileClient> =>
    this.stage.client(caller, this.stage.replicas[this.hostOf(host)]!);

  /** Notes that a client, and no command, has changed the volume. */
  readonly changedByClient = (): void => void this.activeMs.fill(performance.now());

  readonly localTree = (top: string): Promise<Tree> => treeAt(path.join(this.local, top));

  /** Asserts what all mounts show at a path of the volume. A string describes a single entry. */
  readonly shows = async (top: string, expected: Tree | string, ignored: readonly string[] = []): Promise<void> => {
    const tree = typeof expected === "string" ? { ".": expected } : expected;
    await this.onMounts(top, async (whole) => assertSameTree(await treeAt(whole, ignored), tree, whole));
  };

  /** Judges a path of the volume on each mount. */
  readonly onMounts = async (top: string, judge: (whole: string) => Promise<void>): Promise<void> => {
    for (const [host, share] of this.stage.shares.entries())
      if (this.stage.shares.indexOf(share) === host)
        await this.onMount(host, top, () => judge(path.join(this.stage.root(host), top)));
  };

  /** Waits for something that the product does in the background. */
  readonly until = async (what: string, isSo: () => Promise<boolean>): Promise<void> => {
    const untilMs = performance.now() + this.stage.stepMsMax;
    while (!(await isSo())) {
      assert.ok(performance.now() < untilMs, `waited in vain until ${what}`);
      await sleep(50 * this.stage.slowness);
    }
  };

  /** The last commands, and those that still run, with their output. */
  transcript(): string {
    return this.runs.slice(-RUNS_SHOWN).join("\n");
  }

  async end(): Promise<void> {
    for (const run of this.runs) await run.kill();
  }

  /** A direct read may be wrong only while this host's cache can be older than what another host has done. */
  private async onMount<T>(host: number, top: string, read: () => Promise<T>): Promise<T> {
    const othersMs = this.activeMs.filter((_, each) => each !== host);
    const freshMs = Math.max(...othersMs) + this.stage.cell.cacheMs;
    for (;;) {
      const mayLag = performance.now() < freshMs;
      try {
        return await read();
      } catch (error) {
        if (!mayLag) throw error;
      }
      await sleep(100);
      // An NFS client asks the server when a directory is opened, which saves a minute of waiting.
      let above = this.stage.root(host);
      for (const name of top.split("/")) {
        await readdir(above).catch(() => undefined);
        above = path.join(above, name);
      }
    }
  }

  private hostOf(wanted: number | undefined): number {
    const host = (wanted ?? this.turn) % this.stage.hostCount;
    this.turn = host + 1;
    return host;
  }

  private command(
    words: readonly string[],
    { as = "alice", host, stdin, ...options }: Options,
    isPooled: boolean,
  ): Run {
    const { stage } = this;
    const at = this.hostOf(host);
    const address = stage.replicas[at]?.address;
    const access = address && { SAFEFILE_ADDRESS: address, SAFEFILE_TOKEN_FILE: stage.tokenFile(as) };
    const env = { ...access, ...options.env };
    const args = [...stage.patience, ...words];
    const line = `safefile ${words.join(" ")}  # as ${as}`;
    if (isPooled) return this.track(at, line, stage.commands.program({ args, ...this.placeOf(env) }));
    return this.spawn(at, line, [NODE, MAIN, ...args], { stdin, env });
  }

  private spawn(
    host: number | undefined,
    line: string,
    words: readonly [string, ...string[]],
    { stdin, env }: { readonly stdin?: string | undefined; readonly env?: NodeJS.ProcessEnv },
  ): Run {
    const { uid } = this.stage;
    return this.track(host, line, spawned(words, { ...this.placeOf(env), ...(IS_ROOT && { uid, gid: uid }) }, stdin));
  }

  private placeOf(env: NodeJS.ProcessEnv | undefined) {
    return { cwd: this.local, env: { PATH: process.env.PATH, HOME: this.stage.home, TMPDIR: this.local, ...env } };
  }

  private track(host: number | undefined, line: string, program: Program): Run {
    const run = new Run(host === undefined ? line : `[host ${host}] ${line}`, program, this.stage.stepMsMax);
    this.runs.push(run);
    if (host !== undefined) void run.ended.then(() => this.activeMs.splice(host, 1, performance.now()));
    return run;
  }
}

const split = (words: Words): readonly string[] => (typeof words === "string" ? words.split(" ") : words);
