import type { Config } from "../../config/config.js";
import { NamedFileError } from "../../config/named-files.js";
import { counted, RepairRefusedError, type Report } from "../../integrity/repair/report.js";
import { EXIT_CONFIG, EXIT_FAILED, EXIT_LEFT } from "../../model/exit-codes.js";
import { VolumeRefusedError } from "../../volume/volume.js";
import { causeOf } from "../refusals.js";
import { repairVolume } from "./repair-volume.js";

export const REPAIR_FLAGS: readonly string[] = ["--dry-run", "--skip-contents", "--give-up-keys"];

function sentenceOf({ dryRun, steps, losses }: Report, readsContents: boolean): string {
  const unread = readsContents ? "" : " Contents were not read: `safefile verify` does that.";
  const copies = losses.some(({ revisions }) => revisions)
    ? " Where only a content is lost, `safefile verify` stores it again if a file or another revision has its bytes."
    : "";
  const next = unread + copies;
  const lost =
    losses.length > 0 ? 'The lines "lost" above say what is gone; live files are as they were.' : "Nothing is lost.";
  if (steps.length === 0) return `has nothing to repair. ${lost}${next}`;
  if (dryRun) return `needs ${counted(steps.length, "step")} of repair, and was not changed. ${lost}${next}`;
  return `is repaired: start the replicas. ${lost}${next}`;
}

/** Runs `main.js repair`: prints its report, and returns the exit code. */
export async function runRepair(config: Config, flags: readonly string[]): Promise<number> {
  const { volumeRoot } = config;
  const [dryRun, skipsContents, givesUpKeys] = REPAIR_FLAGS.map((flag) => flags.includes(flag));
  const options = { dryRun: dryRun === true, readsContents: !skipsContents, givesUpKeys: givesUpKeys === true };
  // Ignore write errors such as EPIPE, so that a closed pipe does not abort the repair.
  process.stdout.on("error", () => undefined);
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  try {
    const report = await repairVolume(config, options, print);
    // Wait for the write: the process exits next, and a pipe may not have accepted a long report yet.
    await new Promise((resolve) =>
      process.stdout.write(`${volumeRoot} ${sentenceOf(report, !skipsContents)}\n`, resolve),
    );
    return report.losses.length > 0 || (dryRun && report.steps.length > 0) ? EXIT_FAILED : 0;
  } catch (error) {
    const isRefused = [RepairRefusedError, VolumeRefusedError, NamedFileError].some((type) => error instanceof type);
    const why = isRefused ? (error as Error).message : causeOf(error);
    const next = isRefused ? "" : "The repair has destroyed nothing; run it again when the cause is gone.\n";
    process.stderr.write(`${volumeRoot} is not repaired: ${why}\n${next}`);
    return isRefused ? EXIT_CONFIG : EXIT_LEFT;
  }
}
