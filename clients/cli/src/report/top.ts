import { setTimeout as sleep } from "node:timers/promises";
import { SafefileError } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { shownName } from "../names.js";
import { fetchReport, reportDocument } from "./report.js";
import { activityLines, loadLines, resultLines, stateLines } from "./sections.js";

export interface TopFlags {
  /** `window` and `interval` are in milliseconds. */
  readonly window: number;
  readonly interval: number;
  readonly count?: number;
}

/**
 * `top`: shows the report repeatedly. On a terminal it redraws the screen; otherwise it prints one report after
 * another. Runs until Ctrl-C, which counts as success.
 */
export async function top(context: CommandContext, flags: TopFlags): Promise<void> {
  const { output, signal } = context;
  const isScreen = output.streams.stdout.isTTY && !output.json;
  output.onlyPrints();
  for (let shown = 0; shown !== flags.count; shown++) {
    try {
      if (shown > 0) await sleep(flags.interval, undefined, { signal });
      const answer = await fetchReport(context, flags.window, false);
      const lines = [stateLines, loadLines, resultLines, activityLines].flatMap((section) => [...section(answer), ""]);
      await (isScreen ? output.screen(lines) : output.item(reportDocument(answer), ...lines));
    } catch (error) {
      if (signal.aborted) return;
      // On a terminal, keep trying after an error: the view is most needed while replicas restart.
      if (!isScreen || shown === 0 || !(error instanceof SafefileError)) throw error;
      await output.screen([`No report at ${context.now().toISOString()}; trying again.`, shownName(error.message)]);
    }
  }
}
