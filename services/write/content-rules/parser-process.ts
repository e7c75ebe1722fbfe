import { type ChildProcess, fork } from "node:child_process";
import type { Violation } from "../../errors/index.js";
import { BUILD, EXIT_OTHER_BUILD, OTHER_BUILD } from "../../model/build.js";
import type { ContentView, DetectedType, ParseJob, ParseResult } from "./parser/job.js";
import type { Schema, SchemaFile, Syntax } from "./rule.js";

export interface ParserLimits {
  readonly parseMsMax: number;
  readonly parserHeapBytesMax: number;
}

/**
 * Extra time beyond `parseMsMax` before a parser process that has not answered is killed. It covers the start of the
 * process and the compilation of a schema.
 */
const START_MS_MAX = 60_000;

/** Parsing exceeded the time or memory limit. A retry may succeed, so the result is not cached. */
export class ParserLimitError extends Error {
  constructor(readonly violation: Violation) {
    super(violation.problem);
  }
}

/**
 * A child process that parses file contents one at a time, so that parsing never blocks the replica's event loop. It
 * starts on demand, and ends with the replica. A worker thread would not do, because V8 may abort the whole process
 * when a thread runs out of memory.
 */
export class ParserProcess implements Disposable {
  private child: ChildProcess | undefined;

  constructor(private readonly limits: ParserLimits) {}

  compile(files: readonly SchemaFile[]): Promise<Pick<ParseResult, "problem" | "missing">> {
    return this.ask({ kind: "compile", files });
  }

  detect(view: ContentView): Promise<DetectedType> {
    return this.ask({ kind: "detect", view });
  }

  /** Parses valid UTF-8, and compares it with the schema. Throws ParserLimitError. */
  async parse(bytes: Uint8Array, syntax: Syntax, schema: Schema | undefined): Promise<Violation | undefined> {
    const job = { kind: "parse", bytes, syntax, timeMsMax: this.limits.parseMsMax, schemaKey: schema?.key } as const;
    const first = await this.ask(job);
    return (first.needsSchema ? await this.ask({ ...job, files: schema?.files }) : first).violation;
  }

  [Symbol.dispose](): void {
    if (this.child?.pid !== undefined) this.child.kill("SIGKILL");
    this.child = undefined;
  }

  private async ask(job: ParseJob): Promise<ParseResult> {
    // Retry once in a new process. The first may have been killed for a reason unrelated to the content.
    const answer = (await this.attempt(job)) ?? (await this.attempt(job));
    if (!answer) throw new Error("a parser process has ended twice without an answer");
    const check = answer.exceeds;
    if (!check) return answer;
    const unit = check === "parseMsMax" ? "ms" : "bytes of memory";
    throw new ParserLimitError({
      check,
      problem: `to check it takes more than ${this.limits[check]} ${unit} (${check})`,
    });
  }

  /**
   * Sends the job to the child process once. Undefined if the process ends without an answer, for a reason other than
   * the time or memory limit.
   */
  private async attempt(job: ParseJob): Promise<ParseResult | undefined> {
    const child = this.child?.connected ? this.child : this.start();
    const { promise, resolve } = Promise.withResolvers<ParseResult | undefined>();
    const end = (answer?: ParseResult): void => {
      this[Symbol.dispose]();
      resolve(answer);
    };
    const failed = (): void => end();
    const exited = (_code: unknown, signal: string | null): void =>
      end(signal === "SIGABRT" || signal === "SIGTRAP" ? { exceeds: "parserHeapBytesMax" } : undefined);
    const timer = setTimeout(() => end({ exceeds: "parseMsMax" }), this.limits.parseMsMax + START_MS_MAX);
    child.on("message", resolve).on("exit", exited).on("error", failed);
    try {
      if (child.connected) child.send(job);
      const answer = await promise;
      if (child.exitCode === EXIT_OTHER_BUILD) throw new Error(OTHER_BUILD);
      return answer;
    } finally {
      clearTimeout(timer);
      child.off("message", resolve).off("exit", exited).off("error", failed);
    }
  }

  private start(): ChildProcess {
    const child = fork(new URL("./parser/main.js", import.meta.url), {
      execArgv: [`--max-old-space-size=${Math.ceil(this.limits.parserHeapBytesMax / 2 ** 20)}`],
      // Do not pass on the replica's environment. It may hold secrets, and Node options that load telemetry.
      env: { SAFEFILE_BUILD: BUILD, LD_LIBRARY_PATH: process.env.LD_LIBRARY_PATH },
      serialization: "advanced",
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });
    child.on("error", () => undefined); // between two jobs, an error concerns no caller
    child.unref();
    child.channel?.unref();
    this.child = child;
    return child;
  }
}
