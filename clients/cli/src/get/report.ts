import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, count } from "../command-context.js";
import { CliError, EXIT, failureOf } from "../failure.js";
import { type LeftOut, leftOutLine, leftOutSentence } from "../left-out.js";
import { Narrowings } from "../narrowings.js";
import { noteLink } from "../outward-links.js";
import { Progress } from "../progress.js";
import { Reasons } from "../reasons.js";
import { linkDocument } from "../shown.js";
import { unsteadyDocument, unsteadyLines } from "../unsteady.js";
import type { WithLocalPath } from "./entry.js";
import { Losses } from "./losses.js";

const TORN =
  "Files had to be read one by one while the tree was changed, so the copy may hold a part of a transaction. Copy it again, or copy a snapshot.";

/** Prints the output of `get -r`: a report for each entry, and the summary at the end. */
export class Report {
  /** The hard links that were written as copies, because the local file system refused to link them. */
  readonly refusedLinks = new Set<string>();
  readonly progress: Progress;
  readonly narrowings: Narrowings;
  /** The files to download that are known so far. */
  readonly files = new Set<string>();
  filesRead = 0;
  bytesRead = 0;
  readonly losses = new Losses();
  /** Whether files were read one by one, while the tree was changed through the service. */
  mayBeTorn = false;
  #failed = 0;
  #leftOut = 0;
  #links = 0;
  #exitCode: number = EXIT.ok;
  readonly #skipped: string[] = [];
  readonly #unknown = new Reasons("safefile: ", "paths", ": left out");

  constructor(
    private readonly context: CommandContext,
    private readonly from: string,
    private readonly takesLinks: boolean,
  ) {
    this.narrowings = new Narrowings(context.output);
    this.progress = new Progress(context.output, `get ${from || "."}`, context.progress);
  }

  get filesDone(): number {
    return this.filesRead + this.#failed;
  }

  async read(file: WithLocalPath): Promise<void> {
    const { output } = this.context;
    const { path, into: local, sizeBytes, unsteady = false } = file;
    this.filesRead++;
    this.losses.add(file);
    this.bytesRead += sizeBytes;
    await output.item({ event: "file", path, local, state: "read", sizeBytes, ...unsteadyDocument({ unsteady }) });
    if (unsteady) output.note(unsteadyLines([path]).join());
  }

  async linked(entry: WithLocalPath): Promise<void> {
    const { path, into: local, link } = entry;
    this.losses.add(entry);
    this.#links++;
    noteLink(this.context, this.from, path, link!);
    await this.context.output.item({ event: "link", path, local, state: "read", ...linkDocument(link!) });
  }

  async failed({ path, into: local }: WithLocalPath, error: unknown): Promise<void> {
    const { output, address } = this.context;
    const failure = failureOf(error, address);
    this.#failed++;
    this.#exitCode = Math.max(this.#exitCode, failure.exitCode);
    await output.item({ event: "file", path, local, state: "failed", error: failure });
    output.note(`safefile: ${path}: ${failure.message}`);
  }

  /**
   * Reports an entry that was not copied. `isUnknown` means that the history does not know the entry's state at the
   * requested time. There can be many such entries, so they are printed at the end, grouped by reason.
   */
  async leaveOut(entry: LeftOut, isUnknown = false): Promise<void> {
    const { output } = this.context;
    this.#leftOut++;
    await output.item({ event: "file", state: "left_out", ...entry });
    if (isUnknown) this.#unknown.add(entry.path, entry.reason);
    else output.note(`safefile: ${leftOutLine(entry)}`);
  }

  skip({ path, type }: WithLocalPath): void {
    this.#skipped.push(path);
    this.context.output.note(`safefile: ${path}: skipped: ${type === "symlink" ? "a symbolic link" : "not a file"}`);
  }

  /** Prints the summary. Then throws if the command was interrupted, or if an entry failed or was omitted. */
  async end(): Promise<void> {
    const { output, signal } = this.context;
    const failed = this.#failed;
    const leftOut = this.#leftOut;
    const links = this.#links;
    const skipped = this.#skipped.length;
    for (const line of this.#unknown.lines) output.note(line);
    const refused = this.refusedLinks.size;
    if (refused > 0)
      output.note(`safefile: the local file system has refused ${count(refused, "hard link")}; each is a copy`);
    const counts = [
      `${count(this.filesRead, "file")} read`,
      ...(links > 0 ? [`${count(links, "link")} made`] : []),
      ...(skipped > 0 ? [`${skipped} other than files skipped`] : []),
      ...(leftOut > 0 ? [`${leftOut} left out`] : []),
    ];
    await output.item(
      {
        event: "end",
        files: this.files.size,
        bytes: this.bytesRead,
        failed: failed + leftOut,
        leftOut,
        ...(this.takesLinks && { links }),
        ...this.losses.counts,
        ...this.narrowings.end(),
        skipped,
        skippedPaths: this.#skipped.sort(),
        interrupted: signal.aborted,
      },
      `${counts.join(", ")}; ${sizeText(this.bytesRead)}`,
    );
    if (signal.aborted) throw new CliError("Interrupted. Files that were read are whole; run the same command again.");
    const lacks = `${this.mayBeTorn ? `${TORN} ` : ""}${leftOut === 0 ? "" : `${leftOutSentence(leftOut)} `}`;
    if (failed > 0)
      throw new CliError(`${lacks}${count(failed, "file")} failed; the others are whole.`, this.#exitCode);
    if (leftOut > 0) throw new CliError(`${lacks}All other files are whole.`, EXIT.partial);
    if (this.mayBeTorn) throw new CliError(TORN, EXIT.partial);
  }
}
