import { Argument, type Command, Option } from "commander";
import { AUDIT_ACTIONS, type AuditAction, type AuditFlags, audit } from "../audit.js";
import { rebuildIndex } from "../change.js";
import { events, incidents } from "../incidents.js";
import type { Invocation } from "../invocation.js";
import { parseWhen } from "../when.js";
import { positive, repeated } from "./options.js";

/** Adds the commands for administrators. */
export function addAdministration(program: Command, invocation: Invocation): void {
  const { connected } = invocation;
  const when = (text: string): Date => parseWhen(text, invocation.around.now());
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
    .command("audit")
    .addArgument(new Argument("[action]").choices(Object.keys(AUDIT_ACTIONS)).default("list"))
    .description("`list` what callers did or were refused, newest first; `follow` it; or `verify` the audit trail")
    .option("--path <path>", "list: only events of this path and those below it")
    .option("--identity <name>", "list: only events of this caller, such as token:backup")
    .option("--method <rpc>", "list: only calls of this RPC, such as DeleteFile")
    .option("--since <when>", "list: only events from this time on, as 2026-05-04T13:00:00Z or 2h", when)
    .option("--until <when>", "list: only events before this time", when)
    .option("--limit <count>", "list: at most this many events", positive)
    .option("--resume-token <token>", "follow: continue after this event")
    .option("--anchor <anchor>", "verify: an anchor that was kept off the volume; may be repeated", repeated)
    .action(
      connected((context, action: AuditAction, flags: AuditFlags) =>
        audit(context, action, flags, invocation.options.volume),
      ),
    );
  program
    .command("rebuild-index")
    .description("rebuild the index in Redis from the volume")
    .action(connected(rebuildIndex));
}
