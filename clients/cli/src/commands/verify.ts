import { type Command, Option } from "commander";
import type { Invocation } from "../invocation.js";
import { parseKeepSize } from "../retention.js";
import { verify } from "../verify.js";

export function addVerify(program: Command, { connected }: Invocation): void {
  program
    .command("verify")
    .description("compare history and live files with their digests, and repair the history; fails if damage is left")
    .argument("[path]", "a file or tree; default: the whole store")
    .option("--dry-run", "only report: repair nothing, and record no incident")
    .addOption(
      new Option("--resume", "continue the last unfinished verification of the whole store").conflicts("dryRun"),
    )
    .option("--rate <size>", "read at most this much a second, as 20MiB; default: the replica's setting", parseKeepSize)
    .action(connected(verify));
}
