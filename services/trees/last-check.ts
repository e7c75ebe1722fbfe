/**
 * The last check of a large transaction, right before its commit point. Staging a tree takes long, and other programs
 * may have written files that it has already read.
 */
import { ChangedMeanwhileError, OpenForWritingError } from "../errors/index.js";
import { isAsSeen, type Rename, readPlanPage, workDirOf } from "../history/claims/work-dir.js";
import type { Pages } from "../history/manifest/tree-claim.js";
import { allOf, eachOf } from "../model/async/each.js";
import type { TreeIntent } from "../model/large-change.js";
import { hasContent } from "../model/link.js";
import type { OperationId } from "../model/operation.js";
import { hasCondition, type Operation } from "../model/operation-request.js";
import { VolumeFiller } from "../volume/fill/filler.js";
import { ignoreNotPlain, type Stat, unless, type Volume } from "../volume/volume.js";
import { DisturbedError } from "../write/pipeline/disturbances.js";
import { filesInUse, type TakenPath } from "../write/pipeline/files-in-use.js";
import { yieldsToWriters } from "../write/pipeline/writers.js";
import { PATHS_PARALLEL } from "./batch-writer.js";
import type { TreeIntents } from "./intents.js";

const PHASES = ["clear", "put", "gone"] as const;

/**
 * Throws OpenForWritingError for all files that the plan must leave to their writers. Then compares the plan's files
 * with the live ones. Throws ChangedMeanwhileError for one with a condition, and unless `isForced`, DisturbedError for
 * any other that would be replaced. A changed file that would be deleted simply stays.
 */
export async function checkPlan(
  volume: Volume,
  operation: Operation,
  pages: Pages,
  intents: TreeIntents,
  isForced: boolean,
): Promise<void> {
  await allOf([
    assertUnused(volume, operation, pages, intents),
    compare(volume, operation.id, pages, intents, isForced),
  ]);
}

async function assertUnused(volume: Volume, operation: Operation, pages: Pages, intents: TreeIntents): Promise<void> {
  const yields = (intent: TreeIntent | undefined): boolean =>
    intent !== undefined && (intent.kind === "ATTRIBUTES" || yieldsToWriters(intent, operation));
  if (!intents.all.some(yields)) return;
  const taken: TakenPath[] = [];
  for (const phase of PHASES)
    for (let page = 0; page < pages[phase]; page++)
      for (const [path, , seen, , inPlace] of await readPlanPage(volume, operation.id, phase, page)) {
        const [intent, exists] = [intents.at(path), seen !== "" && seen !== "free"];
        if (seen !== "directory" && !inPlace && yields(intent) && (exists || intent?.source))
          taken.push({ path, exists });
      }
  const [first, ...others] = await filesInUse(volume, taken);
  if (first) throw new OpenForWritingError([first, ...others]);
}

async function compare(volume: Volume, operation: OperationId, pages: Pages, intents: TreeIntents, isForced: boolean) {
  // The plan has no ctimes, and the subdirectory `aside` has not changed since the transaction began. The hosts of a
  // network volume may have other clocks.
  const begun =
    volume.kind === "local" ? await volume.stat(volume.control(`${workDirOf(operation)}/aside`)) : undefined;
  const isConditional = ([path]: Rename): boolean => {
    const intent = intents.at(path);
    return intent !== undefined && hasCondition(intent);
  };
  const isChanged = ([path, , seen]: Rename, now: Stat | undefined): boolean => {
    // A file that makes way for a directory has a step of its own.
    if (seen === "") return hasContent(now?.type) && intents.at(path)?.kind !== "MAKE_DIRECTORY";
    if (!now || !isAsSeen(now, seen)) return true;
    // A file that keeps its inode may be written. The transaction's own hard links alter a ctime, too.
    return begun !== undefined && now.ctimeNs > begun.ctimeNs && now.links === 1 && seen.split(" ").length < 3;
  };
  for (const phase of PHASES)
    for (let page = 0; page < pages[phase]; page++) {
      const steps = (await readPlanPage(volume, operation, phase, page)).filter(
        (step) =>
          step[2] !== "free" && step[2] !== "directory" && ((phase !== "gone" && !isForced) || isConditional(step)),
      );
      const probes = await VolumeFiller.of(volume)?.probe(steps.map(([path]) => [path, undefined, -1, 0n]));
      await eachOf(steps, PATHS_PARALLEL, async (step, at) => {
        const [path] = step;
        const peek = () => unless(["ENOENT"], volume.peek(path)).catch(ignoreNotPlain);
        const probe = probes?.[at];
        if (!isChanged(step, probe ? probe.stat : await peek())) return;
        await volume.refresh(path);
        if (isChanged(step, await peek()))
          throw new (isConditional(step) ? ChangedMeanwhileError : DisturbedError)({ path });
      });
    }
}
