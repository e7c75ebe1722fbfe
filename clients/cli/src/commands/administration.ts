import { Argument, type Command, Option } from "commander";
import { AUDIT_ACTIONS, type AuditAction, type AuditFlags, audit } from "../audit.js";
import { closeIncident } from "../capture/close-incident.js";
import { rebuildIndex } from "../change.js";
import { events, incidents } from "../incidents.js";
import type { Invocation } from "../invocation.js";
import { parseWindow, report } from "../report/report.js";
import { top } from "../report/top.js";
import { parseTimeout, parseWhen } from "../when.js";
import { positive, repeated } from "./options.js";

/** Adds the commands for administrators. */
export function addAdministration(program: Command, invocation: Invocation): void {
  const { connected } = invocation;
  const when = (text: string): Date => parseWhen(text, invocation.around.now());
  const window = (usual: string): Option =>
    new Option("--window <length>", "how far to look back: hour, day, week, or as 15min")
      .argParser(parseWindow)
      .default(parseWindow(usual), usual);
  program
    .command("report")
    .description("show the state of the cluster, and its success rate, response times and lock contention")
    .addOption(window("hour"))
    .option("--series", "with --json: also the figures of each step of the window")
    .action(connected(report));
  program
    .command("top")
    .description("show live what the replicas do, until Ctrl-C")
    .addOption(window("1min"))
    .addOption(
      new Option("--interval <time>", "the pause between updates").argParser(parseTimeout).default(2_000, "2s"),
    )
    .option("--count <updates>", "end after this many updates", positive)
    .action(connected(top));
  program
    .command("incidents")
    .description("list what went wrong and what became of it, newest first")
    .option("--unresolved", "only incidents that are not resolved")
    .action(connected(incidents));
  program
    .command("close-incident <incident-id>")
    .description(
      "count the damaged files of an alarm and close it, whose good state then stays for 30 days; accept a loss that verify cannot repair; or end the outage of a dead replica",
    )
    .option("--accept", "accept the files that are still missing, damaged or in doubt, so that the tree counts as safe")
    .option("--dry-run", "only count and name those files")
    .action(connected(closeIncident));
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
    .option("--since <when>", "list: only events from this time on, as 10:30, yesterday or 2h", when)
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
