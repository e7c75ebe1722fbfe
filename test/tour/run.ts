import assert from "node:assert/strict";
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { endWithParent } from "../support/cleanup.js";

// biome-ignore lint/suspicious/noExplicitAny: the tour reads the command's JSON as a script does, and asserts what it needs.
export type Json = any;

const SHOWN_CHARS_MAX = 1_500;

/** One run of a program, with all that it has printed so far. */
export class Run {
  stdout = "";
  stderr = "";
  /** The exit code, or the signal that ended it. */
  readonly ended: Promise<number | string>;
  private end: string | undefined;
  private readonly child: ChildProcess;

  /** `line` is what a person would have typed. After `msMax` the program is killed. */
  constructor(
    readonly line: string,
    [program, ...words]: readonly [string, ...string[]],
    { stdin = "", ...options }: SpawnOptions & { readonly stdin?: string | undefined },
    msMax: number,
  ) {
    const startMs = performance.now();
    this.child = spawn(program, words, { ...options, timeout: msMax, killSignal: "SIGKILL" });
    endWithParent(this.child);
    for (const name of ["stdout", "stderr"] as const)
      this.child[name]?.setEncoding("utf8").on("data", (text: string) => {
        this[name] += text;
      });
    // A program may end without reading its input.
    this.child.stdin?.on("error", () => undefined).end(stdin);
    this.ended = new Promise<number | string>((resolve) => {
      this.child.once("error", (error) => resolve(error.message));
      this.child.once("close", (code, signal) => resolve(code ?? `${signal}`));
    }).then((code) => {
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
    this.child.kill("SIGKILL");
    await this.ended;
  }

  toString(): string {
    const printed = [this.stdout, this.stderr].map((text) => text.slice(-SHOWN_CHARS_MAX)).join("");
    return `$ ${this.line}\n${printed}[${this.end ?? "still runs"}]`;
  }
}
