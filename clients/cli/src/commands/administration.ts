import { type Command, Option } from "commander";
import { rebuildIndex } from "../change.js";
import { events, incidents } from "../incidents.js";
import type { Invocation } from "../invocation.js";

/** Adds the commands for administrators. */
export function addAdministration(program: Command, { connected }: Invocation): void {
  program
    .command("incidents")
    .description("list what went wrong and what became of it, newest first")
    .option("--unresolved", "only incidents that are not resolved")
    .action(connected(incidents));
  program
    .command("events")
    .description("show events for administrators as they happen")
    .option("--follow", "show events until Ctrl-C; required")
    .addOption(
      new Option("--severity <least>", "only events of at least this severity").choices(["info", "warning", "error"]),
    )
    .option("--resume-token <token>", "continue after this event")
    .action(connected(events));
  program
    .command("rebuild-index")
    .description("rebuild the index in Redis from the volume")
    .action(connected(rebuildIndex));
}
