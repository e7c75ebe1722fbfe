import type { Command } from "commander";
import type { Invocation } from "../invocation.js";
import { createSnapshot, deleteSnapshots, listSnapshots } from "../snapshots.js";
import { parseLifetime } from "../when.js";
import { exclude, excludeFrom, pair, positive, underLock } from "./options.js";

/** Adds `snapshot` and its commands. */
export function addSnapshots(program: Command, { connected, around }: Invocation): void {
  const snapshot = program
    .command("snapshot")
    .description("name the state of a tree, and keep it for --snapshot of restore, export and the reading commands");
  snapshot
    .command("create <path> <name>")
    .description("capture a file or directory (/ is the whole volume) and give its state a name; writers go on")
    .option("--expires <when>", "delete the snapshot after 10min, 36h, 30d, 1y, or at a time", (text) =>
      parseLifetime(text, around.now()),
    )
    .option("--label <key=value>", "stored with the snapshot, to find it by; may be repeated", pair)
    .addOption(exclude())
    .addOption(excludeFrom())
    .option("--no-capture", "take only what has a history already, without the changes of other programs since")
    .option("--request-id <id>", "the id of an earlier call, to repeat it safely")
    .addOption(underLock())
    .action(connected(createSnapshot, "CreateSnapshot"));
  snapshot
    .command("list [path]")
    .description("list the snapshots, oldest first; with a path, those that have it or lie below it")
    .option("--label <key=value>", "only those with this label; may be repeated, and all must match", pair)
    .option("-n, --limit <number>", "only this many of the newest", positive)
    .action(connected(listSnapshots));
  snapshot
    .command("delete <snapshots...>")
    .description("delete snapshots; retention then removes the revisions that only they have kept")
    .action(connected(deleteSnapshots));
}
