import type { MutationResult } from "@safefile/client";
import type { LocalFile, LocalLink, LocalTree } from "@safefile/client/internal/sync/local-tree";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, count } from "../command-context.js";
import { CliError, EXIT, failureOf } from "../failure.js";
import { type LeftOut, leftOutLine, leftOutSentence } from "../left-out.js";
import { shellWord } from "../names.js";
import { Narrowings } from "../narrowings.js";
import { ownersDocument } from "../shown.js";
import type { Fitted } from "./file.js";

export const sizeOf = (entry: LocalFile | LocalLink): number => ("target" in entry ? 0 : entry.sizeBytes);

/** Prints and counts what becomes of the entries of `put -r`. */
export class PutReport {
  readonly filesTotal: number;
  readonly bytesTotal: number;
  filesDone = 0;
  bytesDone = 0;
  /** How many calls in a row the service has not answered. */
  unanswered = 0;
  readonly operationIds: string[] = [];
  readonly narrowings: Narrowings;
  readonly #caveats = { ownersNotKept: 0n, attributesNotKept: 0n, modesWidened: 0n };
  readonly #counts = { written: 0, unchanged: 0, failed: 0, leftOut: 0 };
  #exitCode: number = EXIT.ok;

  constructor(
    private readonly context: CommandContext,
    private readonly tree: LocalTree,
    private readonly isDryRun: boolean,
  ) {
    this.narrowings = new Narrowings(context.output, isDryRun);
    this.filesTotal = tree.files.length + tree.links.length;
    this.bytesTotal = tree.files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  async leaveOut(entry: LeftOut): Promise<void> {
    this.#counts.leftOut++;
    await this.context.output.item({ event: "file", state: "left_out", ...entry });
    this.context.output.note(`safefile: ${leftOutLine(entry)}`);
  }

  /** Reports a path that failed. Throws `error` instead if the service is unavailable and no file has succeeded yet. */
  async fail(path: string, error: unknown): Promise<void> {
    const { output, address } = this.context;
    const failure = failureOf(error, address);
    if (failure.exitCode === EXIT.unavailable && this.#counts.written + this.#counts.unchanged === 0) throw error;
    this.unanswered = failure.code === "UNAVAILABLE" ? this.unanswered + 1 : 0;
    this.#counts.failed++;
    this.#exitCode = Math.max(this.#exitCode, failure.exitCode);
    await output.item({ event: "file", path, state: "failed", error: failure });
    output.note(`safefile: ${path}: ${failure.message}${failure.reason === undefined ? "" : ` [${failure.reason}]`}`);
  }

  async succeed(
    path: string,
    entry: Fitted | LocalLink,
    state: "written" | "unchanged",
    details: object = {},
  ): Promise<void> {
    this.#counts[state]++;
    this.unanswered = 0;
    this.pass(entry);
    const isPlanned = this.isDryRun && state === "written";
    const document = {
      event: "file",
      path,
      state: isPlanned ? "would_write" : state,
      sizeBytes: sizeOf(entry),
      ...details,
    };
    await this.context.output.item(document, isPlanned ? `would write ${path}` : undefined);
    const narrowedMode = "target" in entry ? undefined : entry.narrowedMode;
    if (state === "written" && narrowedMode !== undefined) await this.narrowings.add(path, narrowedMode);
  }

  countCaveats(result: MutationResult): void {
    this.#caveats.ownersNotKept += result.ownersNotKept;
    this.#caveats.attributesNotKept += result.attributesNotKept;
    this.#caveats.modesWidened += result.modesWidened;
    this.context.output.warn(result.warnings);
  }

  /** Counts an entry as dealt with. */
  pass(entry: LocalFile | LocalLink): void {
    this.filesDone++;
    this.bytesDone += sizeOf(entry);
  }

  /** Prints the summary, and throws unless everything was written. `run` is the request id that resumes this run. */
  async end(run: string, hasGivenUp: boolean): Promise<void> {
    const { output, signal } = this.context;
    const { written, unchanged, failed, leftOut } = this.#counts;
    const { skipped } = this.tree;
    const symlinks = skipped.filter(({ type }) => type === "symlink").length;
    const others = skipped.length - symlinks;
    const parts = [`${count(written, "file")} ${this.isDryRun ? "would be " : ""}written`];
    if (unchanged > 0) parts.push(`${unchanged} unchanged`);
    if (failed > 0) parts.push(`${failed} failed`);
    if (leftOut > 0) parts.push(`${leftOut} left out`);
    if (symlinks > 0) parts.push(`${count(symlinks, "symlink")} skipped`);
    if (others > 0) parts.push(`${others} other than files skipped`);
    await output.item(
      {
        ...{ event: "end", files: this.filesTotal, bytes: this.bytesTotal, written, unchanged },
        ...{ failed: failed + leftOut, leftOut, skipped, skippedSymlinks: symlinks, skippedOthers: others },
        // Always 0, because empty directories are created and not skipped. The field remains so that existing scripts
        // can still read it.
        skippedEmptyDirectories: 0,
        // `collisions` is always empty, and is kept for scripts.
        ...{
          collisions: [],
          interrupted: signal.aborted || hasGivenUp,
          requestId: run,
          operationIds: this.operationIds,
        },
        ...ownersDocument(this.#caveats),
        ...this.narrowings.end(),
        ...this.tree.uncopied,
        ...(this.isDryRun && { dryRun: true }),
      },
      `${parts.join(", ")}; ${sizeText(this.bytesTotal)}`,
    );
    const lacks = leftOut === 0 ? "" : `${leftOutSentence(leftOut)} `;
    if (failed === 0 && !signal.aborted) {
      if (lacks !== "")
        throw new CliError(
          `${lacks}${this.isDryRun ? "Nothing was changed." : "All other files are there."}`,
          EXIT.partial,
        );
      return;
    }
    const ended = signal.aborted ? "Interrupted" : hasGivenUp ? "Gave up, because the service no longer answers," : "";
    const left = `${count(failed, "file")} failed.`;
    const sentence = ended === "" ? left : `${ended} after ${this.filesDone} of ${this.filesTotal} files; ${left}`;
    throw new CliError(
      `${lacks}${sentence} ${againWith(run)}`,
      this.#exitCode === EXIT.ok ? EXIT.failed : this.#exitCode,
    );
  }
}

export const againWith = (run: string): string =>
  `Run the same command again with --request-id ${shellWord(run)}: files that are there are not written again.`;
