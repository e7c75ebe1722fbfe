import { appendFile, readdir, readFile, rename } from "node:fs/promises";
import { join } from "node:path";
import { LOGS } from "./guards.js";
import { increment } from "./meter.js";
import { every, type Retrier } from "./retrier.js";
import { Violation } from "./violation.js";

export const LOG = `${LOGS}/app.log`;
const WRITERS = ["first", "second"];
const LINE_MS = 500;
const ROTATE_MS = 7_300;

/**
 * The files must have each acknowledged line and no other, and a line twice only if one of the incidents' `messages`
 * says so of its revision. Returns the number of repeats.
 */
export function compareLines(
  lines: readonly string[],
  acknowledged: ReadonlyMap<string, number>,
  messages: readonly string[],
): number {
  const doubted = messages.flatMap((each) => /append of revision (\d+) .* added bytes twice/.exec(each)?.[1] ?? []);
  const counts = new Map<string, number>();
  for (const line of lines) increment(counts, line);
  for (const line of counts.keys())
    if (!acknowledged.has(line)) throw Violation.at(LOG, "whole lines of the writers (I2)", JSON.stringify(line));
  for (const [line, revision] of acknowledged) {
    const count = counts.get(line) ?? 0;
    // The appends of all writers may form one group, of which an incident names one revision.
    const mayRepeat = doubted.some((each) => Math.abs(Number(each) - revision) < WRITERS.length);
    if (count === 0 || (count > 1 && !mayRepeat))
      throw Violation.at(
        LOG,
        `${JSON.stringify(line)} once, as revision ${revision}`,
        `it is in the files ${count} times`,
      );
  }
  return lines.length - counts.size;
}

/** Two programs that append to one log in place, and another that rotates it directly, as logrotate's `create` does. */
export class RotatedLog {
  rotations = 0;
  repeats = 0;
  /** The revision of each line. */
  readonly acknowledged = new Map<string, number>();
  private sent = 0;

  constructor(
    private readonly volume: string,
    private readonly retrier: Retrier,
  ) {}

  async run(stop: AbortSignal): Promise<void> {
    await this.append("start");
    await Promise.all([
      ...WRITERS.map((writer) => every(LINE_MS, stop, () => this.append(writer))),
      every(ROTATE_MS, stop, () => this.rotate()),
    ]);
  }

  async judge(messages: readonly string[]): Promise<void> {
    const directory = join(this.volume, LOGS);
    const lines: string[] = [];
    for (const name of await readdir(directory))
      lines.push(...((await readFile(join(directory, name), "utf8")).match(/.*\n|.+/g) ?? []));
    this.repeats = compareLines(lines, this.acknowledged, messages);
  }

  private async append(writer: string): Promise<void> {
    const requestId = `${writer}.${++this.sent}`;
    const line = `${requestId} has happened\n`;
    const { result } = await this.retrier.call(LOG, (client, signal) =>
      client.append(LOG, line, { inPlace: true, requestId, signal }),
    );
    if (!result.replayed && !result.inPlace) throw Violation.at(LOG, "an append in place", `${result.warnings}`);
    this.acknowledged.set(line, Number(result.revision?.revision));
  }

  private async rotate(): Promise<void> {
    const live = join(this.volume, LOG);
    await rename(live, `${live}.${++this.rotations}`);
    // A writer may have created the next log already.
    await appendFile(live, "");
  }
}
