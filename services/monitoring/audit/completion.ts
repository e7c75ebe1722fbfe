import { inSlices } from "../../model/async/event-loop.js";
import { NAMED_CHANGES_MAX } from "../../model/large-change.js";
import { isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { ChangeKind, OperationRecord, PathChange } from "../../model/record.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Batons } from "../../storage/protocol/batons.js";
import { type Heads, ignoreDamage, isDamage } from "../../storage/protocol/heads.js";
import { closedName, removeTree } from "../../storage/protocol/names.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { inHistory } from "../../volume/store/history-root.js";
import { succeeded } from "../../volume/volume.js";
import type { Catalog, Chain } from "./catalog.js";
import { ChainWriter, type RetentionLimits } from "./chain-writer.js";
import { pathsOf } from "./changes.js";
import { type AuditCoverage, type CallEntry, decodeEntry, entryHashOf, recoveredChainOf, toAnchor } from "./entry.js";
import { AUDIT_DIRECTORY, chainDirectory, incarnationOfChain, readSegment } from "./segment.js";

/**
 * The RPC to name in an audit entry that is reconstructed from the journal. The journal does not store the RPC, so this
 * is the usual RPC for each kind of change.
 */
const METHODS: Readonly<Record<ChangeKind, string>> = {
  WRITE: "FileOpsService/WriteFile",
  DELETE: "FileOpsService/DeleteFile",
  ROLLBACK: "RecoveryService/RollbackFile",
  RESTORE: "RecoveryService/StartRestore",
  MOVE: "FileOpsService/MoveFile",
  COPY: "FileOpsService/CopyFile",
  APPEND: "FileOpsService/AppendFile",
  PATCH: "FileOpsService/PatchFile",
  ATTRIBUTES: "FileOpsService/SetAttributes",
  MAKE_DIRECTORY: "FileOpsService/MakeDirectory",
  REMOVE_DIRECTORY: "FileOpsService/DeleteFile",
};

/**
 * An operation that has a journal record but no audit entry. `path` and `revision` are those of its first change, and
 * are used to look up whether it committed.
 */
interface Missing extends Pick<PathChange, "path" | "revision"> {
  readonly timeMs: number;
  readonly entry: CallEntry;
}

/**
 * Recovers the audit entries of changes that a dead replica committed but did not record. A replica periodically
 * appends a "seal" entry to its audit hash chain (see `Trail`). The seal's "coverage" is the journal position up to
 * which all changes have entries, apart from a list of in-doubt operations. So only the later and the in-doubt
 * operations are checked. Each that has committed without an entry gets one.
 *
 * The entries form a separate chain, because a replica that was wrongly declared dead may still append to its own. One
 * rename publishes that chain, so recovery is idempotent: several replicas may run it at once, crash, and retry.
 */
export class Completion {
  constructor(
    private readonly catalog: Catalog,
    private readonly history: { readonly journals: Journals; readonly batons: Batons; readonly heads: Heads },
    private readonly limits: RetentionLimits,
  ) {}

  /** Completes the chains of all closed incarnations (ended runs of replicas). Returns how many entries were added. */
  async run(): Promise<number> {
    const { volume } = this.catalog;
    const failures: unknown[] = [];
    let added = 0;
    for (const chain of await this.catalog.chains()) {
      // Skip an incarnation that is not closed yet, because some of its operations may still commit or abort.
      if (chain.isComplete || !(await volume.stat(volume.control(closedName(incarnationOfChain(chain.name))))))
        continue;
      try {
        if (chain.name === incarnationOfChain(chain.name)) added += await this.complete(chain);
      } catch (error) {
        failures.push(error); // One damaged journal must not hold up the other chains.
      }
    }
    if (failures.length > 0) throw failures[0];
    return added;
  }

  private async complete(chain: Chain): Promise<number> {
    const { journals } = this.history;
    const { anchor, coverage, recorded } = await this.endOf(chain);
    const missing = new Map<OperationId, Missing>();
    const meet = (record: OperationRecord | undefined): void => {
      // Skip changes that other programs made and a capture (a scan of the tree) recorded. They get no entries of their
      // own: only the call that started the capture is audited.
      if (record && !record.changes[0]?.captured && !recorded.has(record.operation))
        missing.set(record.operation, missingOf(record));
    };
    for await (const scanned of journals.scanSince(incarnationOfChain(chain.name), coverage.record))
      if (scanned.type !== "abort" && scanned.sequence > coverage.record) meet(scanned.record);
    for (const doubt of coverage.doubts.filter(isOperationId)) meet(await journals.find(doubt));
    const changes: Missing[] = [];
    // Compaction moves only committed operations into packs, so finding one there proves its commit. Try that before
    // `committedOf`, which searches the path's history and would miss a revision that retention has removed.
    for (const [operation, each] of missing) {
      if (!(await journals.packed.find(operation))) continue;
      changes.push(each);
      missing.delete(operation);
    }
    for (const record of await this.largeMissingIn(chain))
      if (!changes.some(({ entry }) => entry.operation === record.operation))
        changes.push(missingOf(record, await this.namedBy(record)));
    for (const [path, some] of Map.groupBy(missing.values(), (each) => each.path))
      changes.push(...(await this.committedOf(path, some)));
    changes.sort((left, right) => left.timeMs - right.timeMs);
    return (await this.publish(recoveredChainOf(chain.name), changes, anchor)) ? changes.length : 0;
  }

  /**
   * Finds the dead replica's large transactions that have no audit entry. They are written directly to packs, so a
   * seal's journal position says nothing about them. Each must be searched for in the whole chain.
   */
  private async largeMissingIn({ name, segments }: Chain): Promise<OperationRecord[]> {
    const missing = new Map<string | undefined, OperationRecord>();
    const { packed } = this.history.journals;
    await packed.refresh();
    for await (const record of packed.largeSince(0))
      if (partsOf(record.operation).incarnation === name) missing.set(record.operation, record);
    for (const segment of missing.size > 0 ? segments.toReversed() : []) {
      const { frames = [] } = (await readSegment(this.catalog.volume, segment)) ?? {};
      for await (const { payload } of inSlices(frames)) {
        const entry = decodeEntry(payload);
        if (entry?.kind === "call" && entry.outcome === "COMMITTED" && !entry.replayed) missing.delete(entry.operation);
      }
      if (missing.size === 0) break;
    }
    return [...missing.values()];
  }

  /** Reads all changes of a large transaction from the packs. Undefined if they are too many to list, or damaged. */
  private async namedBy({ operation, large }: OperationRecord): Promise<PathChange[] | undefined> {
    if ((large?.changeCount ?? 0) > NAMED_CHANGES_MAX) return undefined;
    const named: PathChange[] = [];
    try {
      for await (const { changes } of this.history.journals.packed.partsOf(operation)) named.push(...changes);
      return named;
    } catch (error) {
      return ignoreDamage(error);
    }
  }

  /**
   * Reads a chain backwards, as far as the coverage of its last seal. Returns that coverage, the operations that have
   * entries after it, and the anchor (position and hash) of the chain's last entry.
   */
  private async endOf({ name, segments }: Chain) {
    const recorded = new Set<string | undefined>();
    let anchor: string | undefined;
    let coverage: AuditCoverage | undefined;
    for (const segment of segments.toReversed()) {
      const { frames = [] } = (await readSegment(this.catalog.volume, segment)) ?? {};
      for await (const { sequence, payload } of inSlices(frames.toReversed())) {
        anchor ??= toAnchor(name, sequence, entryHashOf(payload));
        if (coverage && sequence <= coverage.entry) return { anchor, coverage, recorded };
        const entry = decodeEntry(payload);
        if (entry?.kind === "seal") coverage ??= entry.coverage;
        if (entry?.kind === "call" && entry.outcome === "COMMITTED" && !entry.replayed) recorded.add(entry.operation);
      }
    }
    return { anchor, coverage: coverage ?? { record: 0, entry: 0, doubts: [] }, recorded };
  }

  /**
   * Returns those of `missing` that appear in the history of `path`, and so have committed. A journal record alone does
   * not prove a commit. It is written beforehand, and another replica may then have aborted the operation.
   */
  private async committedOf(path: FilePath, missing: readonly Missing[]): Promise<Missing[]> {
    const { batons, heads } = this.history;
    const revisionMin = missing.reduce((least, { revision }) => Math.min(least, revision), Infinity);
    const wanted = new Map(missing.map((each) => [each.entry.operation, each]));
    const committed: Missing[] = [];
    try {
      const baton = await batons.probe(path);
      for (let head = baton && (await heads.lastOf(path, baton.last)); head; ) {
        const found = wanted.get(head.record.operation);
        if (found) committed.push(found);
        wanted.delete(head.record.operation);
        head = head.change.baseRevision < revisionMin ? undefined : await heads.before(head.change);
      }
    } catch (error) {
      if (!isDamage(error)) throw error;
      for (const each of wanted.values()) committed.push({ ...each, entry: { ...each.entry, outcome: "UNKNOWN" } });
    }
    return committed;
  }

  /** Writes the recovered chain, and renames it into place. Returns false if another replica has already done so. */
  private async publish(chain: string, changes: readonly Missing[], anchor: string | undefined): Promise<boolean> {
    const { volume } = this.catalog;
    // Put this replica's incarnation id into the name of the temporary directory. If this replica crashes, the replica
    // that cleans up after it then removes the directory.
    const draft = inHistory(volume, `fenced/${this.history.journals.incarnation}.audit`);
    await removeTree(volume, draft);
    {
      await using writer = new ChainWriter(volume, chain, this.limits, draft);
      for (const { entry, timeMs } of changes) writer.append(entry, timeMs);
      writer.append({ kind: "seal", anchors: anchor ? [anchor] : [] });
      await writer.end();
    }
    const target = volume.control(chainDirectory(chain));
    const isFirst = await succeeded(renameOnce(volume, volume.control(draft), target), ["ENOTEMPTY", "EEXIST"]);
    await volume.syncDirectory(volume.control(AUDIT_DIRECTORY));
    if (!isFirst) await removeTree(volume, draft);
    return isFirst;
  }
}

function missingOf(record: OperationRecord, named?: readonly PathChange[]): Missing {
  const { operation, identity, requestId, traceId, timeMs, changes, large } = record;
  const { path = "" as FilePath, revision = 0 } = changes[0] ?? {};
  // The journal does not store the source of a copy, so that may have been any file.
  const mayHaveCopied =
    (large && !named) || (named ?? changes).some(({ kind }) => kind === "COPY" || kind === "RESTORE");
  const about = {
    identity,
    method: large ? "TreeService/ChangeTree" : methodOf(changes),
    ...pathsOf(record, [], named),
    readTrees: mayHaveCopied ? [""] : [],
  };
  const ids = { operation, requestId, traceId };
  return { path, revision, timeMs, entry: { kind: "call", ...about, ...ids, outcome: "COMMITTED", recovered: true } };
}

function methodOf(changes: readonly PathChange[]): string {
  const only = (...kinds: ChangeKind[]): boolean => changes.every(({ kind }) => kinds.includes(kind));
  const [{ kind, content }] = changes as [PathChange];
  if (changes.length === 1 && kind === "WRITE" && content?.link) return "FileOpsService/MakeLink";
  if (changes.length === 1 || only("DELETE", "REMOVE_DIRECTORY") || only("MAKE_DIRECTORY")) return METHODS[kind];
  return only("MOVE", "MAKE_DIRECTORY", "REMOVE_DIRECTORY") ? METHODS.MOVE : "FileOpsService/ExecuteTransaction";
}
