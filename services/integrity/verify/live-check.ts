import { Layouts } from "../../history/store/layouts.js";
import { mapBatches } from "../../model/async/batches.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import { typeOfContent } from "../../model/link.js";
import { isOperationId, isRedo, NO_OPERATION, type OperationId } from "../../model/operation.js";
import { type FilePath, isWithin, type PathHash, pathHash } from "../../model/paths/path.js";
import { changeOf } from "../../model/record.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { type Baton, batonName, isFinished, isPathHash, isWaiting, shardsAmong } from "../../storage/protocol/baton.js";
import { obstacleAndRemedyOf } from "../../storage/protocol/client-error.js";
import { type Head, ignoreDamage, isDamage } from "../../storage/protocol/heads.js";
import { committedName, namesIn } from "../../storage/protocol/names.js";
import { UnpublishedError } from "../../storage/protocol/unpublished.js";
import { typeOfHead } from "../../volume/unchanged.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { codeOf, unless } from "../../volume/volume.js";
import type { Finding } from "./finding.js";
import { differencesOf, type ExpectedFile } from "./live-differences.js";
import type { VerifyScope } from "./scope.js";

/** The number of bytes that each path counts against the verification's rate limit, to account for its system calls. */
const PATH_BYTES = 32 * 1024;
/** The number of paths that are checked in one batch. It limits the records held in memory. */
const BATCH_PATHS = 128;
/** How many hexadecimal digits of its hash stand for a path in `hotPathsIn`. */
const HOT_DIGITS = 5;
const SHARDS_PARALLEL = 8;

/** What the head (newest revision) of a path expects. Undefined if there is nothing to compare. */
type Expectation = (ExpectedFile & { readonly operation: OperationId }) | "lost" | undefined;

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
  const paths: FilePath[] = [];
  for await (const baton of batons.below(shard)) {
    if (baton.last === NO_OPERATION) continue;
    const path = known.get(baton.hash) ?? (await pathOf(scope, baton));
    if (path) {
      if (!(await journals.packed.headOf(path))) paths.push(path);
    } else if (await volume.isThere(volume.control(batonName(baton)))) {
      const message = `The record of operation ${baton.last} is damaged or missing. It made the newest revision of a file, which was not compared.`;
      yield { problem: "MISSING", message, isSequel: true };
    }
  }
  yield* checkLivePaths(scope, paths);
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
 * Returns a test for whether a path may be hot: it has a newer revision than the packs have, or one that a large
 * transaction has yet to publish. It takes 1 MiB for any number of paths. The journals count, too, since a dry run
 * leaves lost batons lost.
 */
export async function hotPathsIn(scope: VerifyScope): Promise<(path: FilePath) => boolean> {
  const { volume, journals, batons } = scope;
  const marks = new Uint8Array(16 ** HOT_DIGITS);
  const placeOf = (hash: PathHash): number => Number.parseInt(hash.slice(0, HOT_DIGITS), 16);
  await eachOf(await shardsIn(scope, "batons"), SHARDS_PARALLEL, async (shard) => {
    for (const name of (await unless(["ENOTDIR"], volume.list(volume.control(shard)))) ?? [])
      if (isPathHash(name)) marks[placeOf(name)] = 1;
  });
  for (const path of await journals.unpacked.paths()) marks[placeOf(pathHash(path))] = 1;
  return (path) => marks[placeOf(pathHash(path))] === 1 || batons.cold.claims?.isPublishing(path) === true;
}

/**
 * Compares the live files of entries of the head tables. An entry stands for the head if its path is not hot and its
 * record is there, which spares the look-ups of batons and in Redis.
 */
export async function* checkPackedPaths(
  scope: VerifyScope,
  entries: readonly HeadEntry[],
  mayBeHot: (path: FilePath) => boolean,
): AsyncGenerator<Finding> {
  const layouts = new Layouts(scope.history.packs, await scope.manifest());
  yield* checkBatches(scope, entries, async (batch) => {
    const expected = new Map<FilePath, Expectation>();
    const others: FilePath[] = [];
    for (const entry of batch) {
      const record = !mayBeHot(entry.path) && (scope.seen.recordOf(entry) ?? (await asHint(layouts.findStored(entry))));
      if (!record) others.push(entry.path);
      expected.set(entry.path, record && !record.isCaptured ? { ...entry, type: typeOfHead(entry) } : undefined);
    }
    for (const [path, each] of others.length > 0 ? await lookUp(scope, others) : []) expected.set(path, each);
    return expected;
  });
}

/** Compares the live file of each path with its newest revision. It never changes a file. */
export const checkLivePaths = (scope: VerifyScope, paths: Iterable<FilePath>): AsyncGenerator<Finding> =>
  checkBatches(scope, paths, (batch) => lookUp(scope, batch));

async function* checkBatches<Item>(
  scope: VerifyScope,
  items: Iterable<Item>,
  expect: (batch: readonly Item[]) => Promise<Map<FilePath, Expectation>>,
): AsyncGenerator<Finding> {
  const check = async (batch: readonly Item[]): Promise<(Finding | undefined)[]> => {
    await scope.throttle.spend(batch.length * PATH_BYTES);
    const expected = await expect(batch);
    const files = [...expected.values()].filter((each) => typeof each === "object");
    const differences = await differencesOf(scope, files);
    const findings: (Finding | undefined)[] = [];
    for (const [path, each] of expected)
      if (each === "lost") findings.push({ ...NOT_COMPARED, path });
      else if (each && differences.has(each)) findings.push(await confirmed(scope, each, differences.get(each)!));
    return findings;
  };
  // Each of the two scan threads needs its next batch waiting. On a network volume, each batch makes many calls at once.
  const parallel = scope.volume.kind === "local" ? 6 : 2;
  for await (const findings of mapBatches(batchesOf(items, BATCH_PATHS), check, parallel)) yield* findings;
}

async function lookUp({ revisions }: VerifyScope, paths: readonly FilePath[]): Promise<Map<FilePath, Expectation>> {
  // If the batch fails, each path is looked up by itself, so that the error is reported for the path that it affects.
  const heads = (await asHint(revisions.headsOf(paths))) ?? [];
  const expected = new Map<FilePath, Expectation>();
  for (const [at, path] of paths.entries())
    try {
      const head = heads[at] ?? (await revisions.head(path));
      expected.set(path, head && expectationOf(head));
    } catch (error) {
      expected.set(path, ignoreDamage(error) ?? "lost");
    }
  return expected;
}

function expectationOf({ record: { operation }, change }: Head): Expectation {
  const { path, content, inode, mtimeNs, isLost, captured } = change;
  if (isLost) return "lost";
  // Skip a revision that came from a capture, a scan of files that other programs write. Such a file is expected to
  // change outside the service, and `safefile status` reports those changes.
  if (captured) return undefined;
  const { sha256, sizeBytes } = content ?? { sha256: new Uint8Array(), sizeBytes: 0 };
  return { operation, path, inode, mtimeNs, sha256, sizeBytes, type: content && typeOfContent(content) };
}

/** The finding for a difference, unless a change of the service explains it. */
async function confirmed(
  { revisions, batons, volume }: VerifyScope,
  { path, operation }: Exclude<Expectation, "lost" | undefined>,
  difference: Finding,
): Promise<Finding | undefined> {
  try {
    const head = await revisions.head(path);
    // The path has a newer revision by now, so the file was compared with an outdated one.
    if (head?.record.operation !== operation) return undefined;
    const { revision } = head.change;
    const baton = await batons.probe(path);
    if (!baton || isFinished(baton)) return { ...difference, path, revision };
    if (isRedo(baton.owner) && !isWaiting(baton)) return { ...NOT_REPAIRED, path, revision };
    // If the change is committed but not yet applied to the live file, leave the report to `checkPublished`.
    return (await volume.stat(volume.control(committedName(operation))))
      ? undefined
      : { ...difference, path, revision };
  } catch (error) {
    return ignoreDamage(error) ?? { ...NOT_COMPARED, path };
  }
}

const NOT_COMPARED: Finding = {
  problem: "MISSING",
  message:
    "The record of the newest revision is damaged or missing, so the live file was not compared. If no backup has the record, capture or write the file again: that keeps its present bytes, too.",
  isSequel: true,
};
const NOT_REPAIRED: Finding = {
  problem: "MISSING",
  message:
    "The recovery after a power cut could not bring this revision back to its path. Correct the permission, flag, quota or mount there, then roll the file back to this revision.",
};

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
