import type { AsOf } from "@safefile/client";
import { type Command, Option } from "commander";
import { parseWhen } from "../when.js";

export interface PointFlags {
  readonly asOf?: Date;
  readonly asOfOperation?: string;
  readonly snapshot?: string;
}

/** Adds the options that name a point in the past. */
export function atPoint(command: Command, around: { now(): Date }): Command {
  return command
    .option("--as-of <time>", "as it was at 10:30, yesterday or 2026-05-04T13:00:00Z, or 10min, 2h, 1d ago", (text) =>
      parseWhen(text, around.now()),
    )
    .addOption(
      new Option("--as-of-operation <id>", "as it was just after this operation, from `safefile log`").conflicts(
        "asOf",
      ),
    )
    .addOption(
      new Option("--snapshot <snapshot>", "as it is in this snapshot, from `safefile snapshot list`").conflicts([
        "asOf",
        "asOfOperation",
      ]),
    );
}

/** Returns the past state that the flags select: a snapshot, an operation or a time. Undefined means the live files. */
export function asOfFrom({ asOf, asOfOperation, snapshot }: PointFlags): AsOf | undefined {
  if (snapshot !== undefined) return { snapshot };
  return asOfOperation === undefined ? asOf : { operation: asOfOperation };
}
