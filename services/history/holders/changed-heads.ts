import type { FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { fromRow, headKeyOf, isTombstone, revisionOf } from "../heads/entry.js";
import type { HeadTables } from "../heads/head-tables.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Throttle } from "../packs/throttle.js";

/** Each takes about 250 bytes. */
const HEADS_MAX = 100_000;

export type Head = Pick<HeadEntry, "operation" | "revision" | "type" | "timeMs">;

/**
 * The heads of the paths that have changed since their first revision, read by one scan of the head tables. Most paths
 * have not, and a lookup for each path of each pack would cost as much as reading the packs.
 */
export class ChangedHeads {
  private readonly heads = new Map<FilePath, Head>();
  /** Set if they are too many: the key from which on heads are looked up. */
  private unreadKey: string | undefined;

  constructor(
    private readonly tables: HeadTables,
    private readonly manifest: Manifest,
  ) {}

  async read(throttle: Throttle): Promise<void> {
    for await (const rows of this.tables.rowsWithin(this.manifest, "", "", { throttle }))
      for (const row of rows) {
        if (revisionOf(row) === 1 && !isTombstone(row)) continue;
        if (this.heads.size === HEADS_MAX) {
          this.unreadKey = row.key;
          return;
        }
        const { path, operation, revision, type, timeMs } = fromRow(row);
        this.heads.set(path, { operation, revision, type, timeMs });
      }
  }

  /** Undefined if the path is live at its first revision, or has no packed revision. */
  async of(path: FilePath): Promise<Head | undefined> {
    const head = this.known(path);
    return head === "unread" ? await this.tables.find(this.manifest, path) : head;
  }

  /** As `of`, without a lookup. */
  known(path: FilePath): Head | "unread" | undefined {
    return this.unreadKey === undefined || headKeyOf(path) < this.unreadKey ? this.heads.get(path) : "unread";
  }
}
