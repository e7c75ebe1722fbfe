import type { Writable } from "node:stream";
import { caveatsOf } from "./caveats.js";
import { type Failure, linesOf } from "./failure.js";
import { shellWord, shownJson, shownLine } from "./names.js";
import { Stdout } from "./stdout.js";

/** Where a command writes; tests pass their own streams. */
export interface Streams {
  readonly stdout: Writable & { readonly isTTY?: boolean };
  readonly stderr: Writable & { readonly isTTY?: boolean };
}

const HOME = "\x1b[H";
const CLEAR_LINE = "\x1b[K";
const CLEAR_BELOW = "\x1b[J";
/** Matches the start of a proposed command, with … for each value, if the next value is a path that it changes. */
const BEFORE_CHANGED_PATH =
  /^(restore( .* --to)?|rollback|undo|capture|releases|unschedule|put -|rm -r|(cp -r|mv)( …)?) $/s;

/**
 * Prints a command's output. Results go to stdout, as text or (with --json) as JSON. Everything else goes to stderr.
 *
 * Control characters are escaped, by `shownLine` in text and by `shownJson` in JSON. So no string from a user or a
 * server can control the terminal or forge a line. Only `bytes`, which prints file contents, does not escape.
 */
export class Output {
  /** Spells a path for a proposed change. Below the root of the volume, a relative one would be refused. */
  changedPath = (path: string): string => path;
  readonly #pointNotes = new Set<string>();

  constructor(
    readonly streams: Streams,
    readonly json: boolean,
    private readonly stdout = new Stdout(streams.stdout),
    /** The options of this command line that chose the replica, the caller and the volume. */
    private readonly accessWords: readonly string[] = [],
  ) {}

  /** Prints the single result of a command: `document` with --json, otherwise `lines`. */
  async result(document: object, ...lines: string[]): Promise<void> {
    await this.#print(this.json ? [shownJson(document, 2)] : lines.map(shownLine));
    this.#noteCaveats(document);
  }

  /** Prints one of many results: `document` as one line with --json, otherwise `lines`. */
  async item(document: object, ...lines: (string | undefined)[]): Promise<void> {
    await this.#print(this.json ? [shownJson(document)] : lines.filter((line) => line !== undefined).map(shownLine));
    if (lines.some((line) => line !== undefined)) this.#noteCaveats(document);
  }

  /** Prints warnings about what a change could not do as requested. */
  warn(warnings: readonly string[] = []): void {
    for (const warning of warnings) this.note(`safefile: ${warning}`);
  }

  #noteCaveats(document: object): void {
    for (const line of caveatsOf(document)) this.note(line);
  }

  /** `item` for a page of results, in one write. */
  async items<T>(page: readonly T[], documentOf: (each: T) => object, lineOf: (each: T) => string): Promise<void> {
    await this.#print(page.map((each) => (this.json ? shownJson(documentOf(each)) : shownLine(lineOf(each)))));
  }

  /** Redraws the terminal with `lines`, cut to its width and height. */
  async screen(lines: readonly string[]): Promise<void> {
    const { columns, rows } = this.streams.stdout as { columns?: number; rows?: number };
    const fitting = lines.slice(0, (rows || 24) - 1).map((line) => shownLine(line).slice(0, columns || 80));
    await this.stdout.write(HOME + fitting.map((line) => `${CLEAR_LINE}${line}\n`).join("") + CLEAR_BELOW);
  }

  /** Prints content unchanged, no faster than the reader takes it. */
  async bytes(data: Uint8Array): Promise<void> {
    await this.stdout.write(data);
  }

  /** Prints a remark for people on stderr. */
  note(line: string): void {
    if (!this.json) this.streams.stderr.write(`${shownLine(line)}\n`);
  }

  /** Prints a warning about a path on stderr. Unlike `note`, it is also printed with --json. */
  doubt(path: string, note: string): void {
    if (this.json) this.streams.stderr.write(`${shownJson({ doubt: { path, note } })}\n`);
    else this.note(`safefile: ${path || "."}: ${note}`);
  }

  /**
   * Prints a remark of the service about a past state as a whole, for example that the files shown are those of an
   * earlier capture. Each distinct remark is printed once, on stderr, even with --json.
   */
  pointNote(note: string): void {
    if (note === "" || this.#pointNotes.has(note)) return;
    this.#pointNotes.add(note);
    if (this.json) this.streams.stderr.write(`${shownJson({ pointNote: note })}\n`);
    else this.note(`safefile: ${note}`);
  }

  /** Whether a person reads stderr, and can answer a question. */
  get isAttended(): boolean {
    return !this.json && process.stdin.isTTY === true && this.streams.stderr.isTTY === true;
  }

  /** Prints a question on stderr, and stays on its line. */
  ask(question: string): void {
    this.streams.stderr.write(`${shownLine(question)} `);
  }

  /** Prints why the command failed on stderr. */
  failure(failure: Failure): void {
    if (this.json) this.streams.stderr.write(`${shownJson({ error: failure })}\n`);
    else for (const line of linesOf(failure)) this.note(line);
  }

  /**
   * Declares that printing is all that this command does. The command then stops as soon as a write to stdout fails,
   * with exit code 0 if the reader closed the pipe. Without this call, a command finishes its work regardless.
   */
  onlyPrints(): void {
    this.stdout.beOnlyWork();
  }

  /** Whether a write to stdout has failed, so that some output is lost. */
  get isLost(): boolean {
    return this.stdout.isLost;
  }

  /**
   * A template tag that formats a command for the user to paste: output.proposal`rollback ${path} ${revision}`. Each
   * value is shell-quoted, and cannot be mistaken for an option. `accessWords` are appended, so that the suggested
   * command reaches the same replica and volume.
   */
  proposal(texts: TemplateStringsArray, ...values: readonly (string | number | bigint)[]): string {
    // Write an empty value as ".", and put "./" before a value that begins with a dash and would look like an option.
    // Only paths can have these forms, and the rewritten path means the same.
    const isChanged = (at: number) => BEFORE_CHANGED_PATH.test(texts.slice(0, at + 1).join("…"));
    const words = values
      .map((value, at) => (isChanged(at) ? this.changedPath(String(value)) : String(value)))
      .map((word) => shellWord(word.startsWith("-") ? `./${word}` : word || "."));
    const line = texts.map((text, at) => text + (words[at] ?? "")).join("");
    return `\`${["safefile", line, ...this.accessWords.map(shellWord)].join(" ")}\``;
  }

  async #print(lines: readonly string[]): Promise<void> {
    if (lines.length > 0) await this.stdout.write(`${lines.join("\n")}\n`);
  }
}
