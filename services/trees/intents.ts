import { ArgumentInvalidError } from "../errors/index.js";
import { byText, forEachInSlices, sortedInSlices } from "../model/async/event-loop.js";
import type { SpecialFile, TreeIntent } from "../model/large-change.js";
import type { Check } from "../model/operation-request.js";
import { ancestorsOf, type FilePath, parentOf } from "../model/paths/path.js";
import { firstIndex } from "../model/search.js";

/** Whether the path holds something after this change. */
export const makesEntry = ({ source, kind }: TreeIntent): boolean => source !== undefined || kind === "MAKE_DIRECTORY";

/** The changes of a transaction, sorted by path, so a directory comes before all that is in it. */
export class TreeIntents {
  /** Caches the last result of `isInTheWay`, which is the same for all entries of one directory. */
  private inTheWay: { readonly parent: string; readonly is: boolean } | undefined;

  private constructor(
    readonly all: readonly TreeIntent[],
    readonly checks: readonly Check[],
    readonly specials: ReadonlyMap<FilePath, SpecialFile>,
  ) {}

  /**
   * Sorts and checks the intents. Throws INVALID_ARGUMENT if two change the same path, or if one creates an entry below
   * a path that will not be a directory after the transaction.
   */
  static async of(
    unsorted: readonly TreeIntent[],
    checks: readonly Check[],
    specials: ReadonlyMap<FilePath, SpecialFile>,
  ): Promise<TreeIntents> {
    const sorted = await sortedInSlices(unsorted, (left, right) => byText(left.path, right.path));
    const intents = new TreeIntents(sorted, checks, specials);
    const refuse = (problem: string) => new ArgumentInvalidError({ field: "path", problem });
    let checked = "";
    await forEachInSlices(intents.all, (intent, at) => {
      const { path } = intent;
      if (intents.all[at - 1]?.path === path) throw refuse(`${path} is changed twice`);
      if (!makesEntry(intent) || parentOf(path) === checked) return;
      checked = parentOf(path);
      for (const above of ancestorsOf(path))
        if ((intents.at(above)?.kind ?? "MAKE_DIRECTORY") !== "MAKE_DIRECTORY")
          throw refuse(`${path} lies below ${above}, which is no directory after the transaction`);
    });
    return intents;
  }

  at(path: FilePath): TreeIntent | undefined {
    const { all } = this;
    const found = all[firstIndex(all.length, (at) => all[at]!.path >= path)];
    return found?.path === path ? found : undefined;
  }

  /** Whether a file or link replaces an ancestor directory of `path`, so that `path` must be removed first. */
  isInTheWay(path: FilePath): boolean {
    const parent = parentOf(path);
    if (this.inTheWay?.parent !== parent)
      this.inTheWay = { parent, is: ancestorsOf(path).some((above) => this.at(above)?.source) };
    return this.inTheWay.is;
  }

  /** Yields every path that the transaction changes, copies from or checks. The result may contain duplicates. */
  *paths(): Generator<FilePath> {
    for (const { path, source } of this.all) {
      yield path;
      if (source?.from === "held") yield source.path;
    }
    for (const { path } of this.checks) yield path;
  }
}
