import type { Command } from "commander";
import type { Invocation } from "../invocation.js";
import * as locking from "../lock.js";
import { parseDuration, withUnit } from "../when.js";
import { integer, pair } from "./options.js";

/**
 * Returns a parser for the duration of --ttl or --wait. It sets no upper bound, because the service enforces its own
 * limit and names that limit in its error.
 */
const lockTime = (msMin: number) => (text: string) =>
  parseDuration(withUnit(text), msMin, Number.MAX_SAFE_INTEGER, "a duration as 30s or 10min, or a number of seconds");

/** Adds the commands for locks. */
export function addLocks(program: Command, invocation: Invocation): void {
  const { connected } = invocation;
  program
    .command("lock <paths...>")
    .description("lock paths over several calls, all or none; prints the lock's id, for --lock-id of changes")
    .option("-t, --tree", "lock everything below each path, too")
    .option("--shared", "share the lock with others that ask for a shared one")
    .option("--ttl <duration>", "how long the lock lasts unless it is renewed, as 10min or in seconds", lockTime(1))
    .option("--wait <duration>", "how long to wait for the lock; 0 does not wait", lockTime(0))
    .option("--priority <number>", "order among waiting requests: -100 to 100, higher first", integer)
    .option("--owner <name>", "your name, shown to others who wait for the lock")
    .option(
      "--run <command>",
      "hold the lock until this shell command and all that it starts have ended; its id is in SAFEFILE_LOCK_ID",
    )
    .option("--request-id <id>", "the id of an earlier call, to repeat it safely")
    .option("--label <key=value>", "stored with the lock; may be repeated", pair)
    .action(
      connected(async (context, paths: string[], flags: locking.LockFlags) => {
        invocation.exitCode = await locking.lock(context, paths, flags);
      }),
    );
  program
    .command("unlock <lock-id>")
    .description("release a lock")
    .action(connected((context, lockId: string) => locking.unlock(context, lockId)));
  program
    .command("locks [path]")
    .description("list client locks and the leases of changes, and who waits for them")
    .option("--clients-only", "only client locks")
    .option("--follow", "show events as they happen, until Ctrl-C")
    .option("--resume-token <token>", "with --follow: continue after this event")
    .action(connected(locking.locks));
  program
    .command("break-lock <lock-id>")
    .description("end the lock of another holder and stop the change that uses it; recorded as an incident")
    .requiredOption("--reason <text>", "why the lock is broken; recorded with the incident")
    .option("--request-id <id>", "the id of an earlier call, to repeat it safely")
    .action(connected(locking.breakLock));
  program
    .command("wait-graph")
    .description("show who waits for whom, and deadlock cycles")
    .action(connected((context) => locking.waitGraph(context)));
}
