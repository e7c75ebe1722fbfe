import type { Command } from "commander";
import type { Invocation } from "../invocation.js";
import { mirrorStatus, pruneMirror, verifyMirror, waitForMirror } from "../mirror.js";

/** Adds `mirror` and its commands. */
export function addMirror(program: Command, { connected }: Invocation): void {
  const mirror = program
    .command("mirror")
    .description("check or prune the second copy of the history, which the replicas' setting mirrorUrl names");
  mirror
    .command("status")
    .description("show how far the mirror lags; fails if that is too far, or if shipping fails")
    .action(connected(mirrorStatus));
  mirror
    .command("wait")
    .description("ship now, and wait until all that was acknowledged has arrived")
    .action(connected(waitForMirror));
  mirror
    .command("verify")
    .description("read the mirror back against its digests, and send damaged files again; fails if damage is left")
    .option("--all", "also the earlier states that are kept")
    .option("--dry-run", "only report")
    .action(connected(verifyMirror));
  mirror
    .command("prune")
    .description("ship now, and remove all earlier states at once, so that what was purged leaves the mirror")
    .option("--yes", "do not ask")
    .action(connected(pruneMirror));
}
