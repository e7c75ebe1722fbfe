import { BackupError } from "../errors/index.js";
import { entriesOf, type ShownKind, shownKindOf } from "../index/redis/entries.js";
import { allOf } from "../model/async/each.js";
import type { RevisionInfo } from "../model/file-info.js";
import type { OperationId } from "../model/operation.js";
import { byBytes, type FilePath, isWithin } from "../model/paths/path.js";
import { shownOf } from "../model/paths/release.js";
import { bare, changeOf, type OperationRecord, type PathChange, withoutBytes } from "../model/record.js";
import { RevisionLostError } from "../read/query/lost.js";
import { revisionsOf } from "../read/query/revisions.js";
import { isDamage } from "../storage/protocol/heads.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { type LogPosition, NewestOperations, newestFirst, type Receipts } from "./receipts.js";

/** The most revisions that one log entry lists as examples of what its operation changed. */
export const NAMED_MAX = 5;
/**
 * The most paths of an operation that are tried to find those examples. Retention or a purge may have removed the
 * revisions of the first paths.
 */
const TRIED_MAX = 100;
const PARALLEL = 16;
/** A page ends after this time, well within the deadline of a call. */
const PAGE_MS_MAX = 10_000;

/** One entry of a tree's log: a single operation, or all operations of one capture merged together. */
export interface TreeLogEntry extends LogPosition {
  readonly operation: OperationId;
  readonly identity: string;
  readonly labels: OperationRecord["labels"];
  /** How many paths got a revision of each kind. */
  readonly kinds: Map<ShownKind, number>;
  revisions: RevisionInfo[];
  /** A key that is equal for all operations of one capture; undefined if the operation is not part of a capture. */
  readonly capture: string | undefined;
}

/**
 * A summary of what an operation changed in the tree. It is kept instead of the operation's record, because the records
 * of a whole page might not fit into memory (I14).
 */
interface Summary extends Pick<TreeLogEntry, "identity" | "kinds"> {
  readonly first: readonly Pick<PathChange, "path" | "revision">[];
  readonly paths: number;
}

/**
 * An operation that may become a log entry. One from a pack is committed. One from a journal may be uncommitted, and
 * its `summaries` are empty, because its record is read only later.
 */
interface Candidate extends LogPosition {
  readonly operation: OperationId;
  /**
   * A pack stores a "receipt" for each operation, which lists the changed paths. A large transaction's receipt is split
   * into several parts. This map has one summary per part, keyed by the part's first path.
   */
  readonly summaries: ReadonlyMap<string, Summary>;
}

/** Lists the operations on one tree for one caller, from the journals and the receipts of packs. It needs no index. */
export class TreeLog {
  /** Whether damage may have hidden operations. */
  hasMetDamage = false;
  private readonly shows: (path: string) => boolean;

  constructor(
    private readonly parts: PastDependencies,
    private readonly receipts: Receipts,
    private readonly tree: FilePath | "",
    private readonly reader: Reader,
    /** The link, if `tree` is deployed. The log then covers that path in all releases, too. */
    private readonly link?: FilePath,
  ) {
    const { rights } = reader;
    const isFree = rights.mayReadAll(tree);
    const isReleased = (path: string): boolean => link !== undefined && isWithin(shownOf(path)?.path ?? "", tree);
    this.shows = (path) =>
      isWithin(path, tree) ? isFree || rights.mayRead(path) : isReleased(path) && rights.mayRead(path);
  }

  /**
   * Up to `count` entries after the cursor `after`, while `fits` accepts them. `next` is undefined at the end of the
   * log.
   */
  async page(
    after: LogPosition | undefined,
    count: number,
    fits: (logged: TreeLogEntry) => boolean,
  ): Promise<{ entries: TreeLogEntry[]; next: LogPosition | undefined }> {
    const untilMs = performance.now() + PAGE_MS_MAX;
    const entries: TreeLogEntry[] = [];
    const captures = new Map<string, TreeLogEntry>();
    for (let next = after; ; ) {
      const { candidates, end } = await this.candidates(next, Math.max(count + 1, PARALLEL), untilMs);
      for (let at = 0; at < candidates.length; at += PARALLEL) {
        this.reader.signal.throwIfAborted();
        const some = candidates.slice(at, at + PARALLEL);
        for (const [index, logged] of (await allOf(some.map((each) => this.describe(each)))).entries()) {
          const capture = logged?.capture === undefined ? undefined : captures.get(logged.capture);
          if (logged && capture) join(capture, logged);
          else if (logged && (entries.length === count || !fits(logged))) return { entries, next };
          else if (logged) entries.push(logged);
          if (logged?.capture !== undefined && !capture) captures.set(logged.capture, logged);
          next = some[index];
        }
        if (performance.now() > untilMs) return { entries, next };
      }
      if (end === "log") return { entries, next: undefined };
      if (end) return { entries, next: end };
    }
  }

  /** The next operations on the tree. `end` is "log" if no more follow, or the position at which time ran out. */
  private async candidates(after: LogPosition | undefined, count: number, untilMs: number) {
    const newest = new NewestOperations<Candidate>(count, after, (one, other) => ({
      ...one,
      summaries: new Map([...one.summaries, ...other.summaries]),
    }));
    // Read the journals before the packs, so that a concurrent compaction hides no operation.
    for (const [operation, timeMs] of await this.parts.journals.unpacked.operations(this.shows))
      if (newest.wants({ operation, timeMs })) newest.add({ operation, timeMs, summaries: new Map() });
    const itemOf = (record: OperationRecord): Candidate | undefined => {
      const summary = this.summaryOf(record);
      const { operation, timeMs, changes } = record;
      return summary && { operation, timeMs, summaries: new Map([[changes[0]!.path, summary]]) };
    };
    const { link: tree = this.tree, reader } = this;
    const onDamage = () => (this.hasMetDamage = true);
    const reached = await this.receipts.search({ tree, newest, itemOf, untilMs, signal: reader.signal, onDamage });
    const candidates = newest.sorted().filter((each) => !reached || newestFirst(each, reached) < 0);
    return { candidates, end: candidates.length === count ? undefined : (reached ?? ("log" as const)) };
  }

  private summaryOf(record: OperationRecord): Summary | undefined {
    const changes = record.changes.filter(({ path, captured }) => !captured?.isMinor && this.shows(path));
    const kinds = new Map<ShownKind, number>();
    for (const change of changes) {
      const kind = kindOf(record, change);
      kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
    }
    const first = changes.slice(0, TRIED_MAX).map(({ path, revision }) => ({ path, revision }));
    return first.length > 0 ? { identity: record.identity, kinds, first, paths: changes.length } : undefined;
  }

  /**
   * Builds the log entry of a candidate. Undefined if the operation did not commit, or none of its revisions is kept.
   */
  private async describe({ operation, timeMs, summaries }: Candidate): Promise<TreeLogEntry | undefined> {
    const known = summaries.size > 0 ? sumOf([...summaries.values()]) : undefined;
    const record = known ? undefined : await this.parts.journals.find(operation).catch((error) => this.passOver(error));
    const summary = known ?? (record && this.summaryOf(record));
    if (!summary) return undefined;
    const revisions: RevisionInfo[] = [];
    for (const { path, revision } of summary.first) {
      const info = await this.revisionOf(operation, path, revision).catch((error) => this.passOver(error));
      if (info && revisions.push(info) === NAMED_MAX) break;
    }
    const [first] = revisions;
    if (!first && !(known && summary.paths > TRIED_MAX)) return undefined;
    // Compaction strips the labels from old receipts, so take them from the record of a change.
    const { labels = {}, traceId } = first?.record ?? {};
    const capture = first?.isCaptured ? JSON.stringify([traceId || operation, summary.identity, labels]) : undefined;
    return { operation, timeMs, identity: summary.identity, labels, kinds: summary.kinds, revisions, capture };
  }

  private async revisionOf(
    operation: OperationId,
    path: FilePath,
    revision: number,
  ): Promise<RevisionInfo | undefined> {
    const { archive, revisions } = this.parts;
    const record = archive.mayHave(operation) ? await archive.find(operation, path, revision) : undefined;
    const change = record && changeOf(record, path);
    // A change that is found in a pack is committed. A change that is only in a journal may not be. So look its
    // revision number up in the path's history, and check below that this operation made that revision.
    const info = change ? revisionsOf(path, { record, change }).at(-1) : await revisions.find(path, revision);
    if (info?.operation !== operation) return undefined;
    const own = changeOf(info.record, path) as PathChange;
    return {
      ...info,
      content: info.content && bare(info.content),
      record: withoutBytes({ ...info.record, changes: [own] }),
    };
  }

  private passOver(error: unknown): undefined {
    if (isDamage(error) || error instanceof RevisionLostError) this.hasMetDamage = true;
    else if (!(error instanceof BackupError)) throw error;
    return undefined;
  }
}

const kindOf = (record: OperationRecord, change: PathChange): ShownKind =>
  shownKindOf(entriesOf(record, change).at(-1)!);

function addKinds(sum: TreeLogEntry["kinds"], more: TreeLogEntry["kinds"]): void {
  for (const [kind, paths] of more) sum.set(kind, (sum.get(kind) ?? 0) + paths);
}

function sumOf(parts: readonly Summary[]): Summary {
  const kinds = new Map<ShownKind, number>();
  for (const part of parts) addKinds(kinds, part.kinds);
  const sorted = parts.toSorted((left, right) => byBytes(left.first[0]!.path, right.first[0]!.path));
  const first = sorted.flatMap((part) => part.first).slice(0, TRIED_MAX);
  return { identity: parts[0]!.identity, kinds, first, paths: parts.reduce((sum, { paths }) => sum + paths, 0) };
}

/**
 * Merges an earlier operation of the same capture into its log entry. The entry keeps the id of the newest operation,
 * because only the state after that operation includes the whole capture.
 */
function join(capture: TreeLogEntry, earlier: TreeLogEntry): void {
  addKinds(capture.kinds, earlier.kinds);
  const all = [...earlier.revisions, ...capture.revisions];
  capture.revisions = all.sort((left, right) => byBytes(left.path, right.path)).slice(0, NAMED_MAX);
}
