import type { Command } from "commander";
import type { Invocation } from "../invocation.js";
import { jobs, withJob } from "../jobs.js";
import { finishRestore } from "../restore/restore.js";
import { underLock } from "./options.js";

/** Adds `jobs` and its commands. */
export function addJobs(program: Command, { connected }: Invocation): void {
  const group = program
    .command("jobs")
    .description("list, show, watch, cancel or finish restores, undos, imports, captures and changes in batches");
  group
    .command("list [job-id]", { isDefault: true })
    .description("list the recent jobs, newest first, or show one with its failures; the word list may be left out")
    .option("--active", "only jobs that have not ended")
    .action(connected(jobs));
  group
    .command("watch <job-id>")
    .description("show the progress of a job until it ends, and end with its exit code")
    .action(connected(withJob("watch")));
  group
    .command("cancel <job-id>")
    .description("stop a job, and wait for its end; what it has done stays")
    .action(connected(withJob("cancel")));
  group
    .command("finish <job-id>")
    .description("do what a restore or undo has left, with its point and options")
    .option("--dry-run", "only show what would happen")
    .addOption(underLock())
    .action(connected(finishRestore));
}
