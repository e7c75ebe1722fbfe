import { OverloadedError } from "../../../errors/index.js";
import { batchesOf, eachOf } from "../../../model/async/each.js";
import { isOperationId, type OperationId } from "../../../model/operation.js";
import type { FilePath } from "../../../model/paths/path.js";
import type { OperationRecord } from "../../../model/record.js";
import type { PackedHead } from "../../../storage/journal/packed.js";
import { type Head, ignoreDamage } from "../../../storage/protocol/heads.js";
import { namesIn } from "../../../storage/protocol/names.js";
import { PAUSE_MS_MAX } from "./commit-pauses.js";
import type { StateDependencies } from "./dependencies.js";
import type { ChangeListener } from "./recent-changes.js";
import type { StateScope } from "./scope.js";

/** The most changed paths that one read follows. With more, it begins again. */
const PATHS_MAX = 50_000;
const BATCH_PATHS = 128;
const PARALLEL = 16;
/** After this many rounds, a read asks the writers to pause. */
const UNPAUSED_MAX = 3;
const FIRST_PAUSE_MS = 250;

interface Changing {
  /** The first revision that the read of the live files may have missed. */
  from: number;
  /** The highest revision of any record. While the head is below it, an operation may still commit. */
  to: number;
  isDue: boolean;
  head?: PackedHead | undefined;
}

/**
 * Follows the changes that commit in a scope while its live files are read. Journals and the manifest say which paths
 * may have changed, and their batons say what has committed.
 *
 * A record is durable before its operation commits. So a round finds every commit from before its start, and what
 * earlier rounds found has committed before that start, too. If a round finds nothing new, the known heads are therefore
 * exactly those of the instant at which it began. That needs no clock and no lease, and waits for no operation.
 */
export class ConcurrentChanges implements ChangeListener, Disposable {
  private readonly paths = new Map<FilePath, Changing>();
  private listening: Disposable | undefined;
  /** The generation of the manifest up to which large transactions are accounted for. */
  private generation = 0;
  /** Set when changes may be missing. The read must then begin again. */
  isIncomplete = false;

  constructor(
    private readonly on: StateDependencies,
    private readonly scope: Pick<StateScope, "has" | "meets" | "roots">,
  ) {}

  /** Call this before any live file is read. Afterwards each commit is either published or followed. */
  async begin(): Promise<void> {
    const { volume, journals, recent } = this.on;
    this.listening = await recent.listen(this);
    // Reading a head publishes it. From then on the live file counts, since another program may have changed it.
    await this.readHeads();
    for (const each of this.paths.values()) if (each.head) each.from = each.head.revision + 1;
    // A publication can be under way or blocked, also long after a checkpoint has passed its record.
    this.generation = await journals.packed.refresh();
    for (const { operation, trees, state } of this.on.largeClaims())
      if (state === "committed" && this.scope.meets(trees)) await this.hearLarge(operation);
    await eachOf((await namesIn(volume, "committed")).filter(isOperationId), PARALLEL, async (operation) =>
      this.hearAll(await journals.find(operation).catch(ignoreDamage)),
    );
  }

  /** Runs rounds until one finds no new commit. */
  async settle(signal: AbortSignal): Promise<void> {
    for (let round = 0; round < UNPAUSED_MAX; round++) if (!(await this.advance())) return;
    for (let ms = FIRST_PAUSE_MS; ms <= PAUSE_MS_MAX; ms *= 2) {
      using _paused = this.on.pauses.begin(this.scope.roots, ms);
      for (const endMs = performance.now() + ms; performance.now() < endMs; signal.throwIfAborted())
        if (!(await this.advance())) return;
    }
    throw new OverloadedError({ what: "ms that a read waits for its writers to pause", limit: 2 * PAUSE_MS_MAX });
  }

  /** Runs one round, and returns whether it has found a new commit. */
  async advance(): Promise<boolean> {
    const { packed } = this.on.journals;
    await this.on.recent.poll();
    const since = this.generation;
    this.generation = packed.generation;
    for await (const { operation, large, changes } of since < this.generation ? packed.largeSince(since) : []) {
      if (!this.scope.meets(large?.trees ?? [""])) continue;
      // A merge puts old transactions into a new pack.
      const [first] = changes;
      if (!first || (await packed.revisionAt(first.path, since)) < first.revision) await this.hearLarge(operation);
    }
    return await this.readHeads();
  }

  /** The known heads. `isNew` says that the read of the live files may have missed that one. */
  get heads(): { path: FilePath; head: PackedHead; isNew: boolean }[] {
    return [...this.paths].flatMap(([path, { from, head }]) =>
      head ? { path, head, isNew: head.revision >= from } : [],
    );
  }

  hear(path: FilePath, revision: number): void {
    const known = this.paths.get(path);
    if (known)
      Object.assign(known, { from: Math.min(known.from, revision), to: Math.max(known.to, revision), isDue: true });
    else if (!this.scope.has(path)) return;
    else if (this.paths.size < PATHS_MAX) this.paths.set(path, { from: revision, to: revision, isDue: true });
    else this.miss();
  }

  miss(): void {
    this.isIncomplete = true;
  }

  private hearAll(record: OperationRecord | undefined): void {
    for (const { path, revision } of record?.changes ?? []) this.hear(path, revision);
  }

  private async hearLarge(operation: OperationId): Promise<void> {
    for await (const part of this.on.journals.packed.partsOf(operation)) this.hearAll(part);
  }

  private async readHeads(): Promise<boolean> {
    if (this.isIncomplete) return false;
    let hasChanged = false;
    const due = [...this.paths].filter(([, { isDue, head, to }]) => isDue || (head?.revision ?? 0) < to);
    for await (const some of batchesOf(due, BATCH_PATHS)) {
      for (const [, known] of some) known.isDue = false;
      const atRest = await this.on.revisions.headsOf(some.map(([path]) => path));
      await eachOf(some, PARALLEL, async ([path, known], at) => {
        const head = named(atRest[at]) ?? (await this.headOf(path, known.to));
        if (!head || head.operation === known.head?.operation) return;
        hasChanged ||= head.revision >= known.from;
        known.head = head;
      });
    }
    return hasChanged;
  }

  private async headOf(path: FilePath, highest: number): Promise<PackedHead | undefined> {
    const head = await this.on.revisions.head(path);
    if (head?.change.isLost) return undefined;
    const known = head?.change.revision ?? 0;
    if (head?.change.content || known >= highest) return named(head);
    // A create commits by a link, which leaves its staged name in place for a moment. Only its file shows that commit.
    const { operation, revision = 0 } = (await this.on.files.peek(path)) ?? {};
    return operation && revision > known ? { operation, revision } : named(head);
  }

  [Symbol.dispose](): void {
    this.listening?.[Symbol.dispose]();
  }
}

/** Drops the record, which may hold a megabyte. */
const named = (head: Head | undefined): PackedHead | undefined =>
  head && { operation: head.record.operation, revision: head.change.revision };
