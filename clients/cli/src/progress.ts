import type { SingleBar } from "cli-progress";
import { sizeText } from "#services/model/size-text.js";
import { cliProgress } from "./late-packages.js";
import { shownLine } from "./names.js";
import type { Output } from "./output.js";

/**
 * Whether to show progress: true for --progress, false for --no-progress. If undefined, a bar is shown only when stderr
 * is a terminal.
 */
export type ProgressOptions = boolean | undefined;

export interface Counts {
  readonly filesTotal: number;
  readonly filesDone: number;
  /** Undefined for work that counts no bytes. */
  readonly bytesTotal?: number;
  readonly bytesDone?: number;
  /** For work that has several phases, the name of the phase that these counts belong to, such as "send". */
  readonly phase?: string;
  /** The job waits for its turn. */
  readonly queued?: boolean;
  /** What the work does now, in words for the bar. */
  readonly doing?: string;
  /** The number of files seen so far. Set only while the totals are still unknown. */
  readonly filesExamined?: number;
  readonly filesPerSecond?: number;
  readonly bytesPerSecond?: number;
  readonly remainingMs?: number;
}

/** Formats the rate and the remaining time for the bar, each preceded by " | ". Empty if neither is known. */
export function paceText(counts: Counts): string {
  const { queued, doing, filesExamined, filesPerSecond, bytesPerSecond = 0, remainingMs } = counts;
  if (queued) return ` | ${QUEUED_LINE}`;
  if (doing !== undefined) return ` | ${doing}`;
  if (filesExamined !== undefined) return ` | planning, ${filesExamined} examined`;
  const rate = filesPerSecond
    ? ` | ${Math.ceil(filesPerSecond)} files/s, ${sizeText(Math.round(bytesPerSecond))}/s`
    : "";
  if (remainingMs === undefined) return rate;
  const seconds = Math.ceil(remainingMs / 1_000);
  return `${rate} | ${seconds < 120 ? `${seconds}s` : `${Math.round(seconds / 60)}min`} left`;
}

/** What the command says of a job of any kind while its progress is `queued`. */
export const QUEUED_LINE = "waiting for its turn behind other jobs";

/** The state of a job for a person. The JSON has the service's state, and `queued` beside it. */
export const shownState = ({ state = "", queued }: { state?: string; queued?: boolean }): string =>
  queued ? "queued" : state;

const BAR = "{label} [{bar}] {percentage}% | {files}{bytes} | {duration_formatted}{pace}";
/** The maximum rate of progress updates. More frequent updates would only slow the work. */
const UPDATES_PER_SECOND_MAX = 4;

/** Shows the progress of long work: as a bar on stderr, as JSON lines on stdout, or not at all. */
export class Progress {
  readonly #bar: SingleBar | undefined;
  #shownMs = Number.NEGATIVE_INFINITY;
  #counts: Counts = { filesTotal: 0, filesDone: 0, bytesTotal: 0, bytesDone: 0 };

  constructor(
    private readonly output: Output,
    private readonly label: string,
    private readonly options: ProgressOptions,
    /** What the bar calls the things that `filesDone` counts. */
    private readonly unit = "files",
  ) {
    const { stderr } = output.streams;
    if (output.json || !Progress.isShown(output, options)) return;
    this.#bar = new (cliProgress().SingleBar)({
      format: BAR,
      stream: stderr,
      fps: UPDATES_PER_SECOND_MAX,
      barsize: 24,
      hideCursor: true,
      // With --progress the bar also goes into a file or a pipe, as one line a second.
      noTTYOutput: options === true,
      notTTYSchedule: 1_000,
    });
    this.#bar.start(1, 0, this.#payload());
  }

  static isShown({ json, streams }: Output, options: ProgressOptions): boolean {
    return options ?? (!json && streams.stderr.isTTY === true);
  }

  async update(counts: Counts): Promise<void> {
    this.#counts = counts;
    if (this.#bar !== undefined) this.#draw();
    else if (this.output.json && this.options === true) await this.#line();
  }

  /** Ends the updates and leaves the bar on the screen. */
  stop(): void {
    if (this.#bar === undefined) return;
    this.#draw();
    this.#bar.stop();
  }

  #draw(): void {
    const { filesTotal, filesDone, bytesTotal = 0, bytesDone = 0 } = this.#counts;
    // Bytes show progress better than files, but a tree of empty files has none.
    const [done, total] = bytesTotal > 0 ? [bytesDone, bytesTotal] : [filesDone, filesTotal];
    this.#bar?.setTotal(Math.max(1, total));
    this.#bar?.update(total === 0 ? 0 : Math.min(done, total), this.#payload());
  }

  #payload() {
    const { filesTotal, filesDone, bytesTotal, bytesDone = 0 } = this.#counts;
    const bytes = bytesTotal === undefined ? "" : `${sizeText(bytesDone)} of ${sizeText(bytesTotal)}`;
    return {
      label: shownLine(this.label),
      pace: paceText(this.#counts),
      files: filesTotal > 0 ? `${filesDone}/${filesTotal} ${this.unit}${bytes && " | "}` : "",
      bytes,
    };
  }

  async #line(): Promise<void> {
    const nowMs = performance.now();
    if (nowMs - this.#shownMs < 1_000 / UPDATES_PER_SECOND_MAX) return;
    this.#shownMs = nowMs;
    await this.output.item({ event: "progress", ...this.#counts });
  }
}

/** Passes chunks on, and shows how many bytes have passed. `sizeBytes` is 0 when it is not known. */
export async function* counted(
  { output, progress: options }: { readonly output: Output; readonly progress: ProgressOptions },
  label: string,
  chunks: AsyncIterable<Uint8Array>,
  sizeBytes: number,
): AsyncGenerator<Uint8Array> {
  const progress = new Progress(output, label, options);
  let bytesDone = 0;
  try {
    for await (const data of chunks) {
      yield data;
      bytesDone += data.length;
      const bytesTotal = Math.max(sizeBytes, bytesDone);
      await progress.update({ filesTotal: 1, filesDone: bytesDone === sizeBytes ? 1 : 0, bytesTotal, bytesDone });
    }
  } finally {
    progress.stop();
  }
}
