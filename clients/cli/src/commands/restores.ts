import { type Command, Option } from "commander";
import type { Invocation } from "../invocation.js";
import { restore, watchRestore } from "../restore.js";
import { parseWhen } from "../when.js";
import { repeated } from "./options.js";

/** Adds the commands that bring many files back. */
export function addRestores(program: Command, { connected, around }: Invocation): void {
  program
    .command("restore <path>")
    .description("bring a file or, with --tree, a directory back to how it was")
    .option(
      "--as-of <time>",
      "the time to go back to, as 2026-05-04T13:00:00Z, or how long ago, as 10m, 2h, 1d",
      (text) => parseWhen(text, around.now()),
    )
    .option("--as-of-operation <id>", "go back to just after this operation, from `safefile log`")
    .option("--tree", "restore everything at and below the path; . is the whole volume")
    .option("--to <path>", "restore to this path and leave the original one alone")
    .option("--include <glob>", "restore only files that match; may be repeated", repeated)
    .option("--exclude <glob>", "leave out files that match; may be repeated", repeated)
    .option("--delete-extra", "also delete files that did not exist then")
    .option("-t, --keep-times", "give files the modification times that they had then")
    .addOption(
      new Option("--overwrite <policy>", "what to do with files that exist")
        .choices(["always", "never"])
        .default("always"),
    )
    .option("--dry-run", "only print what would be done")
    .option("--request-id <id>", "the id of an earlier call, to repeat it safely")
    .option("--watch", "show progress until the restore ends (default)", true)
    .option("--no-watch", "start the restore and return")
    .action(connected(restore));
  program
    .command("watch-restore <restore-id>")
    .description("show the progress of a restore until it ends")
    .option("--cursor <cursor>", "continue after this event")
    .action(connected(watchRestore));
}
