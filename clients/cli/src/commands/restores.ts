import { type Command, InvalidArgumentError, Option } from "commander";
import type { Invocation } from "../invocation.js";
import { applyPlan } from "../restore/restore.js";
import { restore } from "../restore/ways.js";
import { parseRevisionName } from "../revision-name.js";
import { undo } from "../undo/undo.js";
import { parseWhen } from "../when.js";
import { exclude, excludeFrom, include, pair, underLock } from "./options.js";
import { asOfFrom, atPoint } from "./point.js";

const RESTORE_HELP = `
Examples:
  safefile restore notes.txt               # a deleted file or directory
  safefile restore notes.txt --revision 3  # an earlier revision
  safefile restore team --overwrite never  # what was deleted last in a directory that exists
  safefile restore team --as-of 10:30 --dry-run
  safefile restore team --snapshot nightly --delete-extra --keep-times
  safefile restore team --snapshot nightly --make-room --save-to /mnt/spare/rescue
What a restore replaces or deletes stays as a revision, unless --make-room drops it.
Without --save-to, a dropped content is gone for good.`;

const saveTo = () =>
  new Option("--save-to <directory>", "first copy all that --make-room drops to this local directory, on another disk");

/** Adds the commands that bring many files back. */
export function addRestores(program: Command, { connected, around }: Invocation): void {
  atPoint(program.command("restore <path>"), around)
    .description("bring a file or directory back to how it was, or a deleted one to how it was last")
    .addOption(
      new Option("--revision <revision>", "for a file: a revision from `safefile log`, as 3 or OLDPATH@3")
        .argParser(parseRevisionName)
        .conflicts(["asOf", "asOfOperation", "snapshot", "tree"]),
    )
    .option("--tree", "not needed, except that with --to it copies the files of a deployed path, and not its link")
    .option(
      "--to <path>",
      "restore to this path and leave the original one alone; a file goes into a path that ends in /",
    )
    .addOption(include())
    .addOption(exclude())
    .addOption(excludeFrom())
    .option("--delete-extra", "also delete files that did not exist then; with --to, at that path")
    .addOption(
      new Option(
        "--rescue",
        "with an alarm's good state as --snapshot: take back the damage, and keep newer work",
      ).conflicts(["to", "revision", "deleteExtra", "asOf", "asOfOperation"]),
    )
    .option("-t, --keep-times", "give files and directories the modification times that they had then")
    .addOption(
      new Option("--overwrite <policy>", "what to do with files that exist")
        .choices(["always", "never", "if-changed", "if-newer"])
        .default("always"),
    )
    .option("--allow-writers", "do not lock the tree; files that others change meanwhile are left alone")
    .addOption(
      new Option("--make-room", "if space is short, drop what other programs wrote after the point").conflicts([
        "to",
        "revision",
      ]),
    )
    .addOption(saveTo().conflicts(["to", "revision"]))
    .option("--yes", "with --make-room: do not ask")
    .option("--dry-run", "only print what would be done")
    .option("--request-id <id>", "the id of an earlier call, to repeat it safely")
    .option("--watch", "show progress until the restore ends", true)
    .option("--no-watch", "start the restore and return")
    .addOption(underLock())
    .addHelpText("after", RESTORE_HELP)
    .action(connected(restore, (flags) => ({ rpc: asOfFrom(flags) ? "StartRestore" : "UndeleteFile" })));
  program
    .command("apply-plan <restore-id>")
    .description("do what a dry run of restore or undo listed; files that have changed since are left alone")
    .option("--request-id <id>", "the id of an earlier call, to repeat it safely")
    .option("--no-watch", "start the job and return")
    .addOption(saveTo())
    .option("--yes", "for a plan of --make-room: do not ask")
    .addOption(underLock())
    .action(connected(applyPlan));
  program
    .command("undo [path]")
    .description(
      "take back a restore, a transaction, or the changes of one caller or with a label, in the volume or below a path; later changes of others stay",
    )
    .option("--restore <id>", "the restore, undo or import, from `safefile jobs`")
    .option("--operation <id>", "the transaction or other operation, from `safefile log`")
    .option("--identity <name>", "the caller, such as token:worker from `safefile log`, or anonymous; needs --since")
    .option("--label <key=value>", "the label, such as agent=importer-7; if repeated, a change needs all", distinctPair)
    .option("--since <time>", "only changes since 10:30 or yesterday, or of the last 10min, 2h, 1d", (text) =>
      parseWhen(text, around.now()),
    )
    .option("--until <time>", "only changes before this time", (text) => parseWhen(text, around.now()))
    .addOption(include())
    .addOption(exclude())
    .addOption(excludeFrom())
    .option("-t, --keep-times", "give files and directories their earlier modification times, as --restore always does")
    .option("--dry-run", "only print what would be done")
    .addOption(underLock())
    .action(connected(undo));
}

/**
 * Parses one `--label key=value` of `undo`, and rejects a key that was given before. `undo` selects the changes that
 * have all given labels, and a change has only one value per key, so two values could match nothing.
 */
function distinctPair(text: string, before: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  const labels = pair(text, before);
  if (Object.keys(labels).length > Object.keys(before).length) return labels;
  throw new InvalidArgumentError("A change has one value for each key: run undo once for each value.");
}
