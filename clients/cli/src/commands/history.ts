import { SafefileError } from "@safefile/client";
import type { Command } from "commander";
import type { CommandContext } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { diffTree, parseSide, type TreeDiffFlags } from "../past/tree-diff.js";
import { purge } from "../purge.js";
import { parseKeepSize, prune, retention } from "../retention.js";
import { parseRevisionName, type RevisionName } from "../revision-name.js";
import { diff, pin, unpin } from "../revisions.js";
import { parseKeepWithin } from "../when.js";
import { exclude, excludeFrom, include, positive, whole } from "./options.js";

/**
 * Adds the commands that work on single revisions (diff, pin, unpin), and those that remove history (retention,
 * prune, purge).
 */
export function addHistory(program: Command, { connected, around }: Invocation): void {
  const side = (text: string) => parseSide(text, around.now());
  program
    .command("diff <path>")
    .description(
      "compare two revisions of a file, or one with the file as it is; by default, show the last change; with --from, compare a tree",
    )
    .argument(
      "[older]",
      "a revision from `safefile log`, as 3 or OLDPATH@3; default: the one before the newest",
      parseRevisionName,
    )
    .argument("[newer]", "default: the file as it is", parseRevisionName)
    .option("-U, --unified <lines>", "lines around each difference, up to 100 (default: 3)", whole)
    .option("--from <point>", "list what changed in a tree since a time, a snapshot or an operation", side)
    .option("--to <point>", "with --from: up to this point (default: now)", side)
    .option("-p, --patch", "with --from: print a patch for `git apply`")
    .addOption(include())
    .addOption(exclude())
    .addOption(excludeFrom())
    .action(connected(diffAny));
  program
    .command("pin <path>")
    .description("protect a revision from retention")
    .argument("[revision]", "default: the newest", parseRevisionName)
    .action(connected(pin));
  program
    .command("unpin <path>")
    .description("leave a pinned revision to retention again")
    .argument("<revision>", "`safefile log` shows which are pinned", parseRevisionName)
    .action(connected(unpin));
  withRules(program.command("retention [path]"))
    .description("list the retention policies; with rules, replace the policy of a path (/ is the whole volume)")
    .option("--remove", "remove the policy of the path, so that the one above it applies")
    .action(connected(retention, "SetRetention"));
  withRules(program.command("prune [path]"))
    .description("remove the revisions that the retention policies do not keep, now and for good")
    .option("--dry-run", "only list what would be removed; with rules, as if they were the policy of the path")
    .option(
      "--trust-clock",
      "agree that the clock is right after it has jumped ahead, so that what was held back expires",
    )
    .action(connected(prune, "ApplyRetention"));
  program
    .command("purge <path>")
    .description("remove the revisions of a path from every file of the store, for good; a live file stays")
    .option("--revision <number>", "only this revision, which must not be the newest", revision)
    .option("-r, --recursive", "also all paths below it")
    .option("--keep-live", "also the newest revisions: the live files stay, without a history")
    .option("--rewrite-snapshots", "take the path out of the snapshots that have it; they keep all else")
    .option("--dry-run", "only list what would go, and what would still hold the content")
    .option("--yes", "do not ask")
    .action(connected(purge, "PurgeRevisions"));
}

function diffAny(
  context: CommandContext,
  path: string,
  older: RevisionName | undefined,
  newer: RevisionName | undefined,
  flags: TreeDiffFlags,
): Promise<void> {
  if (flags.from === undefined && (flags.include || flags.exclude || flags.excludeFrom))
    throw new CliError("--include, --exclude and --exclude-from go only with --from.", EXIT.usage);
  if (flags.from === undefined)
    return diff(context, path, older, newer, flags).catch((error: unknown) => {
      if (!(error instanceof SafefileError) || error.metadata.what !== "directory") throw error;
      throw new CliError(`${path} is a directory: say with --from since when to compare it.`, EXIT.usage);
    });
  if (older !== undefined) throw new CliError("Give either revisions, or --from and --to.", EXIT.usage);
  return diffTree(context, path, flags);
}

/** Parses a revision number. Accepts both `3` and `r3`, the form that `safefile log` prints. */
const revision = (text: string): number => positive(text.replace(/^r/, ""));

const withRules = (command: Command): Command =>
  command
    .option("--keep-last <number>", "keep this many of the newest revisions of each file", whole)
    .option("--keep-within <duration>", "keep all that a file has held within 10min, 36h, 30d, 8w, 1y", parseKeepWithin)
    .option("--keep-hourly <number>", "keep what a file held at the start of each of this many last hours", whole)
    .option("--keep-daily <number>", "the same for days, in UTC", whole)
    .option("--keep-weekly <number>", "the same for weeks, which start on Monday", whole)
    .option("--keep-monthly <number>", "the same for months", whole)
    .option("--keep-yearly <number>", "the same for years", whole)
    .option("--keep-size <size>", "keep at most 500MiB, 2GB of each file; the oldest revisions go first", parseKeepSize)
    .option("--keep-all", "keep everything")
    .option(
      "--keep-deleted <duration>",
      "beside another rule: forget a deleted path with all its revisions after 36h, 30d",
      parseKeepWithin,
    );
