import { writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { MAIN, NODE } from "../../test/support/cli.js";
import type { Replica } from "../../test/support/replica.js";
import { run, timed, usageOf } from "../contenders/job.js";
import { processorUs } from "../processor-time.js";
import { digits } from "../report.js";
import type { Cost } from "./rows.js";

/** A replica rests when it takes no more than a tenth of a core for so long. */
const REST_MS = 150;
/** A merge of the packs of 80,000 files takes minutes. */
const REST_WAIT_MS_MAX = 300_000;
const OUTPUT_CHARACTERS_MAX = 1_000_000;

/** A volume with its replica, as a user of the command meets it. */
export class Served {
  constructor(
    readonly volume: string,
    private readonly replica: Pick<Replica, "pid" | "address">,
  ) {}

  /** Waits for the kernel's write-back and the replica's background work, so that nobody pays for what came before. */
  async settle(): Promise<void> {
    const untilMs = performance.now() + REST_WAIT_MS_MAX;
    for (let isBusy = true; isBusy && performance.now() < untilMs; ) {
      const beforeUs = processorUs(this.replica.pid);
      await Promise.all([sleep(REST_MS), run({ command: ["sync", "-f", this.volume] })]);
      isBusy = processorUs(this.replica.pid) - beforeUs > REST_MS * 100;
    }
  }

  /** Runs the command `safefile`. Throws unless it exits with 0. */
  async run(...words: string[]): Promise<Cost & { readonly output: string }> {
    const { pid, address } = this.replica;
    // Resets the peak of the resident size (proc_pid_clear_refs(5)).
    await writeFile(`/proc/${pid}/clear_refs`, "5");
    let output = "";
    const beforeUs = processorUs(pid);
    const { seconds, processorSeconds } = await timed(0, {
      command: [NODE, MAIN, "--address", address, "--timeout", "30m", ...words],
      onOutput: (text) => {
        if (output.length < OUTPUT_CHARACTERS_MAX) output += text;
      },
    });
    const replicaSeconds = (processorUs(pid) - beforeUs) / 1e6;
    const peakMiB = (await usageOf(pid))?.maxRssMiB ?? Number.NaN;
    return { seconds, commandSeconds: processorSeconds, replicaSeconds, peakMiB, output };
  }
}

/** What is printed when a row ends. */
export const progressOf = ({ seconds, replicaSeconds, peakMiB }: Cost, files: number): string =>
  `${digits(seconds)} s, replica's processor ${digits(replicaSeconds)} s, ` +
  `${digits((1e6 * replicaSeconds) / files)} µs a file, peak RSS ${digits(peakMiB)} MiB`;

export const assertSame = (one: string, other: string): Promise<unknown> =>
  run({ command: ["sh", "-c", 'diff -rq "$0" "$1" >&2', one, other] });
