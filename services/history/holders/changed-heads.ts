import type { FilePath } from "../../model/paths/path.js";
import { isWithin } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { fromRow, headKeyOf, isTombstone, revisionOf } from "../heads/entry.js";
import type { HeadTables } from "../heads/head-tables.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Throttle } from "../packs/throttle.js";

/** Each takes about 250 bytes. */
const HEADS_MAX = 100_000;

export type Head = Pick<HeadEntry, "operation" | "revision" | "type" | "timeMs">;

/**
 * The heads of the paths that have changed since their first revision, read by one scan of some trees in the head
 * tables. Most paths have not, and a lookup for each path of each pack would cost as much as reading the packs.
 */
export class ChangedHeads {
  private readonly heads = new Map<FilePath, Head>();
  /** The trees that were read. If the heads are too many, the last has the key from which on they are looked up. */
  private readonly scanned: { readonly tree: string; unreadKey?: string }[] = [];

  constructor(
    private readonly tables: HeadTables,
    private readonly manifest: Manifest,
  ) {}

  async read(trees: readonly string[], throttle: Throttle): Promise<void> {
    for (const tree of trees) if (this.heads.size < HEADS_MAX) await this.readTree(tree, throttle);
  }

  private async readTree(tree: string, throttle: Throttle): Promise<void> {
    const scanned: (typeof this.scanned)[number] = { tree };
    this.scanned.push(scanned);
    for await (const rows of this.tables.rowsWithin(this.manifest, tree, "", { throttle }))
      for (const row of rows) {
        if (revisionOf(row) === 1 && !isTombstone(row)) continue;
        if (this.heads.size === HEADS_MAX) {
          scanned.unreadKey = row.key;
          return;
        }
        const { path, operation, revision, type, timeMs } = fromRow(row);
        this.heads.set(path, { operation, revision, type, timeMs });
      }
  }

  /** Undefined if the path has no packed revision. It may also be so for one that is live at its first revision. */
  async of(path: FilePath): Promise<Head | undefined> {
    const head = this.known(path);
    return head === "unread" ? await this.tables.find(this.manifest, path) : head;
  }

  /** As `of`, without a lookup. */
  known(path: FilePath): Head | "unread" | undefined {
    const isRead = this.scanned.some(
      ({ tree, unreadKey }) => isWithin(path, tree) && (unreadKey === undefined || headKeyOf(path) < unreadKey),
    );
    return isRead ? this.heads.get(path) : "unread";
  }
}
