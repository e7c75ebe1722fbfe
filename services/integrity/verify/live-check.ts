import { batchesOf } from "../../model/async/each.js";
import { hasContent, sameTarget, typeOfContent } from "../../model/link.js";
import { isOperationId, isRedo, NO_OPERATION } from "../../model/operation.js";
import { type FilePath, isWithin, type PathHash, pathHash } from "../../model/paths/path.js";
import { changeOf, type PathChange } from "../../model/record.js";
import { type Baton, batonName, isFinished, isWaiting, shardsAmong } from "../../storage/protocol/baton.js";
import { obstacleAndRemedyOf } from "../../storage/protocol/client-error.js";
import { type Head, isDamage, MissingRecordError } from "../../storage/protocol/heads.js";
import { committedName, namesIn } from "../../storage/protocol/names.js";
import { UnpublishedError } from "../../storage/protocol/unpublished.js";
import { isSameWrite } from "../../volume/unchanged.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { codeOf, NotPlainError } from "../../volume/volume.js";
import type { Finding } from "./finding.js";
import { GONE_OR_STALE, matches, readChunks, type VerifyScope } from "./scope.js";

/** The number of bytes that each path counts against the verification's rate limit, to account for its system calls. */
const PATH_BYTES = 32 * 1024;
/**
 * The number of paths whose heads (newest revisions) are looked up in one batch. It limits the records held in memory.
 */
const BATCH_PATHS = 64;

/**
 * Checks the live files of the paths whose batons (ownership records) are in the directory `shard`. Paths
 * with revisions in packs are skipped, because `Verification` checks those in a later step. A baton names its path's
 * last operation, so this also detects the loss of that operation's journal record.
 */
export async function* checkBatons(
  scope: VerifyScope,
  shard: string,
  known: ReadonlyMap<PathHash, FilePath>,
): AsyncGenerator<Finding> {
  const { volume, batons, journals } = scope;
  for await (const baton of batons.below(shard)) {
    if (baton.last === NO_OPERATION) continue;
    const path = known.get(baton.hash) ?? (await pathOf(scope, baton));
    if (path) {
      if (!(await journals.packed.headOf(path))) yield* checkLive(scope, path);
    } else if (await volume.isThere(volume.control(batonName(baton)))) {
      const message = `The record of operation ${baton.last} is damaged or missing. It made the newest revision of a file, which was not compared.`;
      yield { problem: "MISSING", message, isSequel: true };
    }
  }
}

/** Recreates lost batons. Without its baton, a path's history would seem to end at an older revision. */
export async function* checkLostBatons({ lostBatons, dryRun }: VerifyScope): AsyncGenerator<Finding> {
  for (const path of await lostBatons.repair({ dryRun })) {
    const message = `The ownership record of this file was missing.${dryRun ? "" : " It was made anew from the journals."}`;
    yield { problem: "MISSING", path, repaired: !dryRun, message };
  }
}

export async function shardsIn({ volume }: VerifyScope, directory: string): Promise<string[]> {
  return shardsAmong(directory, await volume.list(volume.control(directory)));
}

async function pathOf({ journals }: VerifyScope, { hash, last }: Baton): Promise<FilePath | undefined> {
  const record = await journals.find(last).catch((error: unknown) => {
    if (!isDamage(error) && !isUnreadable(error) && codeOf(error) !== "ENOENT") throw error;
  });
  return record?.changes.find(({ path }) => pathHash(path) === hash)?.path;
}

/**
 * Compares the live file of each path with its newest revision. The revisions are looked up in batches, because a
 * separate look-up for each path would cost several file system calls and a Redis call.
 */
export async function* checkLivePaths(scope: VerifyScope, paths: Iterable<FilePath>): AsyncGenerator<Finding> {
  for await (const batch of batchesOf(paths, BATCH_PATHS)) {
    // If the batch fails, continue without its result. `checkLive` then looks up each path itself, and so reports the
    // error for the path that it affects.
    const heads = await scope.revisions.headsOf(batch).catch(() => []);
    for (const [at, path] of batch.entries()) yield* checkLive(scope, path, heads[at]);
  }
}

/** Compares the bytes of a live file with its newest revision. It never changes the file. */
async function* checkLive(scope: VerifyScope, path: FilePath, known?: Head): AsyncGenerator<Finding> {
  await scope.throttle.spend(PATH_BYTES);
  try {
    const head = known ?? (await scope.revisions.head(path));
    if (!head) return;
    if (head.change.isLost) throw new MissingRecordError(head.record.operation);
    // Skip a revision that came from a capture, a scan of files that other programs write. Such a file is expected to
    // change outside the service, and `safefile status` reports those changes.
    if (head.change.captured) return;
    await scope.volume.refresh(path);
    const difference = await differenceOf(scope, head.change);
    // Ignore the difference if the path has a newer revision by now, because the file was then compared with an
    // outdated one.
    if (!difference || (await scope.revisions.head(path))?.record.operation !== head.record.operation) return;
    const { revision } = head.change;
    const baton = await scope.batons.probe(path);
    if (!baton || isFinished(baton)) yield { ...difference, path, revision };
    else if (isRedo(baton.owner) && !isWaiting(baton)) yield { ...NOT_REPAIRED, path, revision };
    // If the change is committed but not yet applied to the live file, leave the report to `checkPublished`.
    else if (!(await scope.volume.stat(scope.volume.control(committedName(head.record.operation)))))
      yield { ...difference, path, revision };
  } catch (error) {
    if (!isDamage(error)) throw error;
    const message =
      "The record of the newest revision is damaged or missing, so the live file was not compared. If no backup has the record, capture or write the file again: that keeps its present bytes, too.";
    yield { problem: "MISSING", path, message, isSequel: true };
  }
}

const differs = (message: string): Finding => ({ problem: "LIVE_DIFFERS", message });
const NOT_REPAIRED: Finding = {
  problem: "MISSING",
  message:
    "The recovery after a power cut could not bring this revision back to its path. Correct the permission, flag, quota or mount there, then roll the file back to this revision.",
};
const DAMAGED: Finding = {
  problem: "CORRUPT",
  message:
    "The live file is damaged: it has the size and time of this revision, but not its bytes. Roll the file back to this revision.",
};

async function differenceOf(
  scope: VerifyScope,
  { path, content, inode, mtimeNs }: PathChange,
): Promise<Finding | undefined> {
  const removed = content && differs("Another program has removed the file, or put something else in its place.");
  try {
    const found = await scope.volume.find(path);
    await using live = found.live;
    const { stat } = found;
    if (!stat || !hasContent(stat.type) || (content && stat.type !== typeOfContent(content))) return removed;
    if (!content) return differs(`Another program has put a ${stat.type === "file" ? "file" : "link"} here.`);
    if (content.link)
      return sameTarget(await scope.volume.readLink(live), content.link)
        ? undefined
        : differs("Another program has replaced the link.");
    const isAsLarge = stat.sizeBytes === content.sizeBytes;
    if (isAsLarge && (await matches(scope, content, readChunks(scope.volume, live)))) return undefined;
    const now = await scope.volume.stat(live);
    const seemsUntouched = isAsLarge && isSameWrite({ inode, mtimeNs }, now);
    return seemsUntouched ? DAMAGED : differs("Another program has changed the file.");
  } catch (error) {
    const code = codeOf(error) ?? "";
    if (error instanceof NotPlainError || GONE_OR_STALE.includes(code)) return removed;
    if (code === "EACCES") return content && differs("The service may not read the live file, so it was not compared.");
    if (isUnreadable(error))
      return {
        problem: "CORRUPT",
        message: `The volume answers ${code} for the live file. Roll the file back to this revision, and check the disk.`,
      };
    throw error;
  }
}

/**
 * Reports committed changes that are not published, that is, not applied to their live paths. It first tries to publish
 * each change, as a read of the path would.
 */
export async function* checkPublished({ volume, resolver, tree }: VerifyScope): AsyncGenerator<Finding> {
  for (const operation of (await namesIn(volume, "committed")).filter(isOperationId)) {
    try {
      await resolver.finish(operation);
    } catch (error) {
      // Skip a damaged record here, because the journal check reports it.
      if (isDamage(error)) continue;
      if (!(error instanceof UnpublishedError)) throw error;
      const message = `This revision is committed, but the path does not show it. ${obstacleAndRemedyOf(error)} It is published once that is corrected.`;
      for (const path of error.paths.filter((each) => isWithin(each, tree)))
        yield {
          problem: "MISSING",
          path,
          revision: changeOf(error.record, path)?.revision ?? 0,
          message,
          isWaiting: true,
        };
    }
  }
}
