import assert from "node:assert/strict";
import { type SpawnOptions, spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { endWithParent } from "../support/cleanup.js";

// biome-ignore lint/suspicious/noExplicitAny: the tour reads the command's JSON as a script does, and asserts what it needs.
export type Json = any;

const SHOWN_CHARS_MAX = 1_500;

/** Starts a program, which adds to `output` what it prints. */
export type Program = (output: { stdout: string; stderr: string }) => {
  readonly ended: Promise<number | string>;
  kill(signal: NodeJS.Signals): unknown;
};

/** A program in a process of its own. */
export function spawned(
  [program, ...words]: readonly [string, ...string[]],
  options: SpawnOptions,
  stdin = "",
): Program {
  return (output) => {
    const child = spawn(program, words, options);
    endWithParent(child);
    for (const name of ["stdout", "stderr"] as const)
      child[name]?.setEncoding("utf8").on("data", (text: string) => {
        output[name] += text;
      });
    // A program may end without reading its input.
    child.stdin?.on("error", () => undefined).end(stdin);
    const ended = new Promise<number | string>((resolve) => {
      child.once("error", (error) => resolve(error.message));
      child.once("close", (code, signal) => resolve(code ?? `${signal}`));
    });
    return { ended, kill: (signal) => child.kill(signal) };
  };
}

/** One run of a program, with all that it has printed so far. */
export class Run {
  stdout = "";
  stderr = "";
  /** The exit code, or the signal that ended it. */
  readonly ended: Promise<number | string>;
  private end: string | undefined;
  private readonly child: ReturnType<Program>;

  /** `line` is what a person would have typed. After `msMax` the program is killed. */
  constructor(
    readonly line: string,
    program: Program,
    msMax: number,
  ) {
    const startMs = performance.now();
    this.child = program(this);
    const limit = setTimeout(() => this.child.kill("SIGKILL"), msMax);
    this.ended = this.child.ended.then((code) => {
      clearTimeout(limit);
      this.end = `ended with ${code} after ${Math.round(performance.now() - startMs)} ms`;
      return code;
    });
  }

  /** The one document that the command has printed. */
  get json(): Json {
    return JSON.parse(this.stdout);
  }

  /** The objects of a command that prints one for each line. */
  get lines(): Json[] {
    const whole = this.stdout.split("\n").slice(0, -1);
    return whole.map((line) => JSON.parse(line));
  }

  get last(): Json {
    return this.lines.at(-1);
  }

  async exits(code: number): Promise<this> {
    const got = await this.ended;
    assert.ok(got === code, `${this.line} ended with ${got}, and not with ${code}`);
    return this;
  }

  /** Waits until the program has printed this. It must not end before. */
  async prints(pattern: RegExp): Promise<this> {
    while (!pattern.test(this.stdout)) {
      assert.equal(this.end, undefined, `${this.line} did not print ${pattern}`);
      await sleep(20);
    }
    return this;
  }

  /** Presses Ctrl-C, which ends a watch with success. */
  interrupt(): Promise<this> {
    this.child.kill("SIGINT");
    return this.exits(0);
  }

  async kill(): Promise<void> {
    if (this.end === undefined) this.child.kill("SIGKILL");
    await this.ended;
  }

  toString(): string {
    const printed = [this.stdout, this.stderr].map((text) => text.slice(-SHOWN_CHARS_MAX)).join("");
    return `$ ${this.line}\n${printed}[${this.end ?? "still runs"}]`;
  }
}
