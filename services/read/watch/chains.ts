import { LRUCache } from "lru-cache";
import { Cache } from "../../memory/cache.js";
import { SingleFlights } from "../../model/async/serial.js";
import { until } from "../../model/async/waiting.js";
import type { OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { ChangeKey } from "../../storage/journal/packed.js";
import { gapAt, NOTHING_PACKED, type Packed } from "../../storage/journal/packed.js";
import { type Head, type Heads, ignoreDamage, MissingRecordError } from "../../storage/protocol/heads.js";
import type { Revisions } from "../query/revisions.js";

/**
 * The most times that a path's newest change is read while waiting for the revision that Redis announced. A network
 * file system's cache may still show an older one.
 */
const READS_MAX = 10;
const POLL_MS = 50;
/** How many packed operations have their changes cached. All watches ask for the same few at about the same time. */
const RECEIPTS_MAX = 4;
/** No operation with more changes enters the log, so the rest of a larger one is not needed. */
const CHANGES_MAX = 8_000;

/**
 * Verifies the changes that Redis announces to watches, since Redis may be wrong (I8). On the volume, each change of a
 * path names the previous one. An announced change is genuine if this chain leads to it from the newest change.
 */
export class ChangeChains {
  /** A cache of operations verified to be part of their path's history. They stay part of it, so entries stay valid. */
  private readonly proven = new Cache<string, true>("provenChanges");
  private readonly receipts = new LRUCache<OperationId, Promise<Required<ChangeKey>[]>>({ max: RECEIPTS_MAX });
  private readonly searches = new SingleFlights<Head | undefined>();

  constructor(
    private readonly revisions: Pick<Revisions, "head">,
    private readonly heads: Pick<Heads, "headAt" | "gapsOf">,
    private readonly packed: Pick<Packed, "mayHave" | "partsOf"> = NOTHING_PACKED,
  ) {}

  /**
   * The change that made `revision` of `path`; undefined when `operation` is not in the path's history. All watches of
   * the path ask at the same time, and share one search.
   */
  find(path: FilePath, operation: OperationId, revision: number): Promise<Head | undefined> {
    return this.searches.run(`${operation} ${revision} ${path}`, () => this.search(path, operation, revision));
  }

  private async search(path: FilePath, operation: OperationId, revision: number): Promise<Head | undefined> {
    const found = await this.heads.headAt(path, operation, revision).catch(async (error: unknown) => {
      // A missing record normally means that the announced change never happened. But if retention has removed the
      // revision, it did happen. Rethrow then, so that the watch reports a missed change.
      if (!(error instanceof MissingRecordError) || gapAt(await this.heads.gapsOf(path), revision)) throw error;
      // Also rethrow if compaction has already processed the operation. Its record may then be missing only because the
      // path's whole history was removed later, which leaves no list of removed revisions for the check above.
      if (this.packed.mayHave(operation)) throw error;
      return undefined;
    });
    if (found?.change.revision !== revision) return undefined;
    if (this.proven.get(keyOf(path, operation))) return found;
    const head = await until({ attemptsMax: READS_MAX, pauseMs: POLL_MS }, async () => {
      const now = await this.revisions.head(path);
      return now && now.change.revision >= revision && now;
    });
    return head && (await this.leadsTo(head, operation, revision)) ? found : undefined;
  }

  /** When `operation` changed `path`; 0 if its record cannot be found. */
  async timeOf(path: FilePath, operation: OperationId, revision: number): Promise<number> {
    return (await this.heads.headAt(path, operation, revision).catch(ignoreDamage))?.record.timeMs ?? 0;
  }

  /** All changes of an operation. A record from a pack has only one of them, so its receipt is read then. */
  async changesOf(record: OperationRecord): Promise<readonly Required<ChangeKey>[]> {
    const { operation } = record;
    if (record.changes.length > 1 || !this.packed.mayHave(operation)) return keysOf(record);
    const reading = this.receipts.get(operation) ?? this.readReceipt(operation);
    this.receipts.set(operation, reading);
    reading.catch(() => this.receipts.delete(operation));
    return await reading;
  }

  private async readReceipt(operation: OperationId): Promise<Required<ChangeKey>[]> {
    const changes: Required<ChangeKey>[] = [];
    for await (const part of this.packed.partsOf(operation)) if (changes.push(...keysOf(part)) > CHANGES_MAX) return [];
    return changes;
  }

  /** Whether a change makes no event of its own: it only updates a directory's mtime, or its record is gone. */
  async isSilent({ path, operation, revision }: ChangeKey): Promise<boolean> {
    const change = (await this.heads.headAt(path, operation, revision).catch(ignoreDamage))?.change;
    return !change || (change.captured?.isMinor === true && !change.content);
  }

  async newest(path: FilePath): Promise<Required<ChangeKey> | undefined> {
    const head = await this.revisions.head(path).catch(ignoreDamage);
    return head && { path, operation: head.record.operation, revision: head.change.revision };
  }

  private async leadsTo(head: Head, operation: OperationId, revision: number): Promise<boolean> {
    const { path } = head.change;
    const met: string[] = [];
    for (let at: Head | undefined = head; at && at.change.revision >= revision; at = await this.before(at)) {
      met.push(keyOf(path, at.record.operation));
      if (at.record.operation !== operation) continue;
      for (const each of met) this.proven.set(each, true);
      return true;
    }
    return false;
  }

  /** The changes between revision `after` and `head`, oldest first; undefined when there are more than `countMax`. */
  async between(after: number, head: Head, countMax: number): Promise<Head[] | undefined> {
    const found: Head[] = [];
    for (let at = await this.before(head); at && at.change.revision > after; at = await this.before(at)) {
      if (found.length === countMax) return undefined;
      found.push(at);
    }
    return found.reverse();
  }

  private before({ change }: Head): Promise<Head | undefined> {
    return this.heads.headAt(change.path, change.baseOperation, change.baseRevision);
  }
}

const keyOf = (path: FilePath, operation: OperationId): string => `${operation} ${pathHash(path)}`;

const keysOf = ({ operation, changes }: OperationRecord): Required<ChangeKey>[] =>
  changes.map(({ path, revision }) => ({ operation, path, revision }));
