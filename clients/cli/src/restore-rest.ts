/**
 * A capture that runs while another program deletes a directory splits that deletion. The history cannot tell the earlier
 * part from files that were deleted on purpose, so the person decides.
 */
import { SnapshotService } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import type { RestoreFlags } from "./restore.js";
import { msOf } from "./shown.js";

/** If captures have found no file deleted for so long, what went before is another deletion. */
const QUIET_MS = 3_600_000;
const COMMANDS_MAX = 5;

/** The commands for what a restore to `pointMs` lacks. `foundMs` are the times of other programs' deletions, newest first. */
export async function commandsForRest(
  context: CommandContext,
  path: string,
  foundMs: readonly number[],
  pointMs: number,
  flags: RestoreFlags,
): Promise<string[]> {
  if (foundMs.length === 0) return [];
  const { client, volume, signal } = context;
  // A caller sees only the captures of trees that it may read whole. Without any, each deletion may be a part.
  const { captures } = await client.call(SnapshotService.method.listSnapshots, { volume, path }, { signal });
  const points: number[] = [];
  for (const ms of foundMs) {
    const untilMs = points.at(-1) ?? pointMs;
    const state = captures.findLast(({ createTime }) => msOf(createTime!) <= untilMs);
    // A point between two captures gives the earlier one, which still has these files.
    if (ms > (state ? msOf(state.createTime!) : untilMs)) continue;
    if (state && state.path.length <= path.length && msOf(state.confirmTime!) - ms > QUIET_MS) break;
    points.push(ms - 1);
  }
  // The oldest has all that was there before the first part.
  points.splice(COMMANDS_MAX - 1, Math.max(0, points.length - COMMANDS_MAX));
  return points.map((ms) => commandOf(context, path, ms, flags));
}

function commandOf({ output }: CommandContext, path: string, pointMs: number, flags: RestoreFlags): string {
  const options = Object.entries({
    "as-of": new Date(pointMs).toISOString(),
    to: flags.to,
    include: flags.include,
    exclude: flags.exclude,
    "exclude-from": flags.excludeFrom,
  }).flatMap(([name, given = []]) => [given].flat().map((value) => ({ name, value })));
  const end = ` --overwrite never${flags.keepTimes ? " --keep-times" : ""}${flags.dryRun ? " --dry-run" : ""}`;
  const texts = ["restore ", ...options.map(({ name }) => ` --${name} `), end];
  return output.proposal(Object.assign(texts, { raw: texts }), path, ...options.map(({ value }) => value));
}
