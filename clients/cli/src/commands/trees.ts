import { RELEASES_KEPT } from "@safefile/client";
import { type Command, InvalidArgumentError, Option } from "commander";
import type { Invocation } from "../invocation.js";
import { deploy } from "../sync/deploy.js";
import { releases } from "../sync/switch.js";
import { sync } from "../sync/sync.js";
import { excluding, identified, labelled, positive } from "./options.js";

/** Adds `sync`, `deploy` and `releases`. */
export function addTrees(program: Command, { connected }: Invocation): void {
  compared(identified(program.command("sync <local> <path>")))
    .description("make a directory equal to a local one, in one transaction; sends only what differs")
    .option("--delete", "also delete what the local directory lacks, except what is excluded")
    .option("--in-batches", "above 250,000 changes, use several transactions")
    .action(connected(sync));
  compared(labelled(program.command("deploy <local> <path>")))
    .description("build a release in PATH.releases, then replace the link PATH, so that readers switch at once")
    .option("--keep <number>", "how many releases stay, with the new one; at least 2", kept, RELEASES_KEPT)
    .option("--replace-directory", "if PATH is a directory, make it the first release; readers miss files for a moment")
    .action(connected(deploy));
  labelled(program.command("releases <path>"))
    .description("list the releases that `deploy` has made, or switch to one of them")
    .addOption(new Option("--back", "switch to the release before the current one").conflicts("to"))
    .option("--to <number>", "switch to this release", positive)
    .action(connected(releases));
}

const compared = (command: Command): Command =>
  excluding(command)
    .option("--allow-empty", "go on although the local directory has no files")
    .option("--no-times", "neither compare nor send modification times")
    .option("--dry-run", "only list what would change")
    .option("-v, --verbose", "list what has changed");

function kept(text: string): number {
  const number = positive(text);
  if (number < 2) throw new InvalidArgumentError("Readers may still be in the release before, so give at least 2.");
  return number;
}
