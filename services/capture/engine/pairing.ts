/** A merge join of the live tree with its heads (newest revisions). Both are sorted by the bytes of their paths. */

import { isUtf8 } from "node:buffer";
import { PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { headKeyOf } from "../../history/heads/entry.js";
import { Throttle } from "../../history/packs/throttle.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import { TreeGlobs } from "../../read/query/tree-globs.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { OldNames } from "../../volume/scan/old-names.js";
import { PROBE_BYTES_MAX, type Scanner } from "../../volume/scan/scanner.js";
import { typeOfHead } from "../../volume/unchanged.js";
import { NotPlainError, type Stat } from "../../volume/volume.js";
import type { CaptureDependencies } from "./dependencies.js";
import { type Item, needsNoProbe } from "./item.js";
import type { CaptureScope } from "./outcome.js";
import { type SkippedEntry, Walk, type Walked } from "./walk.js";

/**
 * The limits of a "trip", a batch of paths that is sent to the file scanner in one round trip: the number of paths, the
 * number of paths that must be read, and the bytes to read.
 */
const ITEMS_MAX = 4096;
const OPEN_MAX = 256;
const BYTES_MAX = 4 * 1024 * 1024;

/** A path that has a head, or may have one. */
interface Known {
  readonly key: string;
  readonly path: FilePath;
  readonly head: HeadEntry | undefined;
  readonly isHot: boolean;
}

/** Yields, in batches, the paths that exist or have a history. Items with the verdict "open" still have to be read. */
export async function* tripsOf(
  dependencies: CaptureDependencies,
  scanner: Scanner,
  { tree, exclude = [], after = "", signal }: CaptureScope,
): AsyncGenerator<Item[]> {
  const globs = new TreeGlobs({ path: tree, tree: true, include: [], exclude });
  await TreeGlobs.check(exclude, "exclude");
  const throttle = new Throttle(0, signal);
  const heads = knownOf(dependencies, tree, after);
  let known = (await heads.next()).value;
  const top = await topOf(dependencies, scanner, tree, known !== undefined || after !== "");
  const trip = new Trip();
  const add = async (item: Item): Promise<void> => {
    if (item.leftOut || (await globs.selects(item.path, (item.walked?.stat ?? item.head)?.type === "directory")))
      trip.add(item);
  };
  const isRenamed = await new OldNames(dependencies.volume).has(tree);
  for await (const run of ended(isRenamed ? [] : new Walk(scanner, globs, after).of(tree, top))) {
    for (const each of run) {
      for (; known && known.key < each.key; known = (await heads.next()).value) {
        if (known.isHot || typeOfHead(known.head)) await add(itemOf(known, undefined, known));
        if (trip.isFull) yield trip.take();
        await throttle.spend(0);
      }
      if ("path" in each) {
        const own = known?.key === each.key ? known : undefined;
        if (own) known = (await heads.next()).value;
        if (exclude.length === 0) trip.add(itemOf(each, each, own));
        else await add(itemOf(each, each, own));
      } else {
        // Skip the heads below a directory that could not be listed: they must not be recorded as deleted.
        if (each.key === "" || each.key.endsWith("/"))
          while (known?.key.startsWith(each.key)) known = (await heads.next()).value;
        if (each.leftOut) trip.add(passedOver(each));
      }
      if (trip.isFull) yield trip.take();
    }
    await throttle.spend(0);
  }
  yield trip.take();
}

/** Empties `items`, and yields its elements in trips. The last trip may be empty. */
export async function* inTrips(items: Item[]): AsyncGenerator<Item[]> {
  const trip = new Trip();
  for (items.reverse(); items.length > 0; ) {
    trip.add(items.pop()!);
    if (trip.isFull) yield trip.take();
  }
  yield trip.take();
}

/** Appends a sentinel that sorts after all paths, so that the join emits the remaining heads. */
async function* ended(runs: AsyncIterable<(Walked | SkippedEntry)[]> | []): AsyncGenerator<(Walked | SkippedEntry)[]> {
  yield* runs;
  yield [{ key: "\u0100", leftOut: undefined }];
}

function itemOf({ key, path }: Known | Walked, walked: Walked | undefined, known: Known | undefined): Item {
  const { head, isHot = false } = known ?? {};
  const stat = walked?.stat;
  if (walked && head?.type === "directory") walked.isKnown = head.inode === stat?.inode || head.inode === 0n;
  return { key, path, walked, head, isHot, verdict: !isHot && needsNoProbe(head, stat) ? "same" : "open" };
}

const passedOver = ({ key, leftOut }: SkippedEntry): Item => ({
  key,
  path: "" as FilePath,
  walked: undefined,
  head: undefined,
  isHot: false,
  verdict: "left out",
  leftOut,
});

const bytesOf = ({ verdict, walked }: Item): number =>
  verdict === "open" ? Math.min(PROBE_BYTES_MAX, walked?.stat?.sizeBytes ?? 0) : 0;

/** An upper bound of the bytes that reading these items keeps in memory. */
export const probeBytesOf = (items: readonly Item[]): number => items.reduce((sum, item) => sum + bytesOf(item), 0);

class Trip {
  private items: Item[] = [];
  private open = 0;
  private sizeBytes = 0;

  add(item: Item): void {
    this.items.push(item);
    if (item.verdict !== "open") return;
    this.open += 1;
    this.sizeBytes += bytesOf(item);
  }

  get isFull(): boolean {
    return this.items.length >= ITEMS_MAX || this.open >= OPEN_MAX || this.sizeBytes >= BYTES_MAX;
  }

  take(): Item[] {
    const { items } = this;
    [this.items, this.open, this.sizeBytes] = [[], 0, 0];
    return items;
  }
}

/** Stats the root of the tree. Throws if the tree neither exists nor has a history. */
async function topOf({ volume }: CaptureDependencies, scanner: Scanner, tree: FilePath | "", hasHistory: boolean) {
  if (tree === "") return await volume.peek("." as FilePath).catch((): Stat | undefined => undefined);
  const [probed] = await scanner.probe(
    [{ path: tree, bytesMax: -1, digestAt: -1, sizeBytes: 0, hasHistory: true }],
    0n,
  );
  if (probed?.is === "entry") return probed.stat;
  if (probed?.is !== "missing" || hasHistory) return undefined;
  const error = await volume.peek(tree).catch((error: unknown) => error);
  throw error instanceof NotPlainError
    ? new PathNotPlainError({ path: tree, what: error.what })
    : new PathNotFoundError({ path: tree });
}

/**
 * Yields the paths in `tree` that have a history, in byte order after `afterKey`. It merges the head tables, which list
 * compacted revisions, with the paths that still have records in journals (`isHot`).
 */
export async function* knownOf(
  { archive, journals }: Pick<CaptureDependencies, "archive" | "journals">,
  tree: string,
  afterKey: string,
): AsyncGenerator<Known, undefined> {
  // Read the journals first: a record that is compacted meanwhile then appears in the head tables.
  const hot = (await journals.unpacked.paths())
    .filter((path) => isWithin(path, tree))
    .map((path) => ({ key: headKeyOf(path), path, head: undefined, isHot: true }))
    .filter(({ key }) => key > afterKey)
    .sort((left, right) => (left.key < right.key ? 1 : -1));
  await archive.refresh();
  const bytes = Buffer.from(afterKey, "latin1");
  const after = isUtf8(bytes) ? bytes.toString() : afterKey.replace(/[\x80-\xff].*/s, "");
  for await (const head of archive.headsIn(tree, after)) {
    const key = headKeyOf(head.path);
    if (key <= afterKey) continue;
    while (hot.length > 0 && hot.at(-1)!.key < key) yield hot.pop()!;
    yield { key, path: head.path, head, isHot: hot.at(-1)?.key === key && hot.pop() !== undefined };
  }
  yield* hot.reverse();
}
