import { IndexUnavailableError } from "../errors/index.js";
import type { Tails } from "../index/feed/tails.js";
import { type FeedPosition, sameLog } from "../index/redis/changes.js";
import type { Index } from "../index/redis/index.js";
import { sortedInSlices } from "../model/async/event-loop.js";
import { byBytes, type FilePath } from "../model/paths/path.js";
import type { Revisions } from "../read/query/revisions.js";
import { isDamage } from "../storage/protocol/heads.js";

const PAGE = 500;

/**
 * Lists all paths of a tree that have revisions, including deleted ones. The Redis index and the head tables have that
 * list, but the index is updated only after a change is acknowledged. So the latest paths are read from the journals.
 */
export class ManagedPaths {
  constructor(
    private readonly index: Pick<Index, "changes" | "missing" | "paths" | "withRetries">,
    private readonly tails: Pick<Tails, "paths">,
    private readonly revisions: Pick<Revisions, "head">,
  ) {}

  /**
   * Yields `tree` and every path below it once. Throws INDEX_UNAVAILABLE when the index is missing or was lost
   * meanwhile, because the list would then have gaps, and the restore would leave files out unnoticed.
   */
  async *within(tree: FilePath | ""): AsyncGenerator<FilePath> {
    const prefix = tree === "" ? "" : `${tree}/`;
    const building = await this.building();
    if (tree !== "" && (await this.isManaged(tree))) yield tree;
    // Read the journals' unindexed paths first, and the index second. In the other order, a path that is indexed
    // between the two reads would be in neither result.
    const behind = await this.tails.paths();
    for (let after = ""; ; ) {
      const page = await this.index.paths(prefix, after, PAGE);
      for (const path of page) behind.delete(path);
      yield* page;
      if (page.length < PAGE) break;
      after = page.at(-1) ?? "";
    }
    // A journal also holds records of changes that did not commit, so each path is checked.
    for (const path of behind) if (path.startsWith(prefix) && (await this.isManaged(path))) yield path;
    if (!sameLog(building, await this.building())) throw new IndexUnavailableError();
  }

  /**
   * The first `count` paths at and below `tree` that follow `after` in byte order. They include every path that has
   * revisions, and perhaps some that have none. Throws INDEX_UNAVAILABLE like `within`.
   */
  async page(tree: FilePath | "", after: string, count: number): Promise<FilePath[]> {
    return await (await this.pager(tree))(after, count);
  }

  /** `page` for repeated calls, which share one scan of the journals. Paths that are created later may be missing. */
  async pager(
    tree: FilePath | "",
    { withPacked = true } = {},
  ): Promise<(after: string, count: number) => Promise<FilePath[]>> {
    const prefix = tree === "" ? "" : `${tree}/`;
    const building = await this.building();
    const behind = [...(await this.tails.paths())].filter((path) => path.startsWith(prefix));
    const others = await sortedInSlices([...(tree === "" ? [] : [tree]), ...behind], byBytes);
    return async (after, count) => {
      const indexed = await this.index.paths(prefix, after, count, withPacked);
      if (!sameLog(building, await this.building())) throw new IndexUnavailableError();
      const first = others.findIndex((path) => byBytes(path, after) > 0);
      if (first < 0) return indexed;
      return [...new Set([...others.slice(first, first + count), ...indexed])].sort(byBytes).slice(0, count);
    };
  }

  private async isManaged(path: FilePath): Promise<boolean> {
    try {
      return (await this.revisions.head(path)) !== undefined;
    } catch (error) {
      if (isDamage(error)) return true;
      throw error;
    }
  }

  /**
   * Returns a position in the index's change log, which identifies the current build of the index. Comparing two
   * results with `sameLog` detects a rebuild or a restart of Redis in between.
   */
  private building(): Promise<FeedPosition> {
    return this.index.withRetries(async () => {
      const position = await this.index.changes.end();
      if (position) return position;
      this.index.missing.emit();
      throw new IndexUnavailableError();
    });
  }
}
