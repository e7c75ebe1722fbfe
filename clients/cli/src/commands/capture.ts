import { type Command, Option } from "commander";
import { capture } from "../capture/capture.js";
import { schedules, unschedule } from "../capture/schedules.js";
import { type StatusFlags, status } from "../capture/status.js";
import type { Invocation } from "../invocation.js";
import { parseDuration } from "../when.js";
import { exclude, excludeFrom, pair, positive } from "./options.js";

const INTERVAL_MS_MIN = 1_000;
const INTERVAL_MS_MAX = 7 * 86_400_000;

/** Adds the commands that protect what other programs write. */
export function addCapture(program: Command, invocation: Invocation): void {
  const { connected } = invocation;
  const ofOneJob = ["requestId", "label", "watch"];
  program
    .command("capture [path]")
    .description("give a revision to all that other programs have written, changed or deleted, in the volume or a tree")
    .addOption(exclude())
    .addOption(excludeFrom())
    .addOption(
      new Option("--dry-run", "only print what would be captured, and how much free space it may need").conflicts(
        ofOneJob,
      ),
    )
    .addOption(
      new Option(
        "--every <duration>",
        "store or change a schedule that captures now and then at this interval, as 10min, 1h, 1d",
      )
        .argParser(interval)
        .conflicts([...ofOneJob, "dryRun"]),
    )
    .option("--keep-last <count>", "with --every: keep the newest so many captures as snapshots", positive)
    .option("--keep-hourly <count>", "the same for the newest capture of each of so many hours", positive)
    .option("--keep-daily <count>", "of so many days", positive)
    .option("--keep-weekly <count>", "of so many weeks", positive)
    .option("--keep-monthly <count>", "of so many months", positive)
    .option("--replace", "with --every: drop the excludes and --keep rules of the schedule that you do not name again")
    .option("--request-id <id>", "the id of an earlier call, to repeat it safely")
    .option("--label <key=value>", "stored with the revisions; may be repeated", pair)
    .option("--no-watch", "start the capture and return")
    .action(connected(capture, "StartCapture"));
  program
    .command("status [path]")
    .description(
      "tell whether a tree is safe: what has no history, a full volume, the last capture, restore points, the mirror, alarms",
    )
    .addOption(exclude())
    .addOption(excludeFrom())
    .option("-a, --all", "list every entry, and fold no directory")
    .option("--check", "end with exit code 8 unless every entry is in the history")
    .option(
      "--check-safe",
      "end with exit code 8 unless every file is in the history, no alarm is open, no damage is known, the volume is not full, and no capture is late or failed",
    )
    .action(
      connected(async (context, path: string | undefined, flags: StatusFlags) => {
        invocation.exitCode = await status(context, path, flags);
      }, "GetStatus"),
    );
  program
    .command("schedules")
    .description("list the schedules of captures, each with its last result")
    .action(connected(schedules));
  program
    .command("unschedule [path]")
    .description("remove the schedule that `capture --every` stored for the volume or a tree")
    .action(connected(unschedule));
}

/**
 * Parses `--every`. A number without a unit is rejected as ambiguous: a user of cron would mean minutes, but options
 * such as --timeout read a bare number as seconds.
 */
const interval = (text: string): number =>
  parseDuration(text, INTERVAL_MS_MIN, INTERVAL_MS_MAX, "a duration from 1s to 7d, as 10min, 1h30min, 1d");
