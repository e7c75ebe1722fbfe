import { Uncaptured } from "../history/snapshots/uncaptured.js";
import { eachOf } from "../model/async/each.js";
import { asHint } from "../model/async/hint.js";
import { sameBytes } from "../model/content.js";
import { type FilePath, isWithin, parentOf, treesAbove } from "../model/paths/path.js";
import { changeOf } from "../model/record.js";
import { globsOf } from "../read/query/snapshot-scope.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { digestOf } from "../storage/objects/store.js";
import { openLive } from "../volume/scan/consistent-read.js";
import { hasGrown } from "../volume/unchanged.js";
import type { Captures } from "./engine/captures.js";
import type { CaptureDependencies } from "./engine/dependencies.js";
import type { Item } from "./engine/item.js";
import type { CaptureProgress, CaptureScope, CaptureSummary, CompleteState } from "./engine/outcome.js";

/** Each pass stores a busy file once more. */
const PASSES_MAX = 4;
/** The further passes may take half as long as the first, or this long if that is more. */
const REPEATS_MS_MIN = 3_000;
/** The most grown files, and the most directories, that are examined after a pass. Any further one counts as changed. */
const DOUBTS_MAX = 1_000;
/** How long after the time of its record a change through the service may set a ctime. */
const OWN_CHANGE_MS_MAX = 3_000;
/** How much later than its entry a directory may get its ctime from one change through the service. */
const OWN_LAG_NS = 50_000_000n;
/** The most revisions of one path that are searched for such a change. */
const REVISIONS_MAX = 256;
const PARALLEL = 8;

export interface SteadinessDependencies extends Pick<CaptureDependencies, "volume" | "journals"> {
  readonly revisions: Pick<CaptureDependencies["revisions"], "head" | "back">;
  readonly captures: Pick<Captures, "comparison" | "onStored">;
}

type Summary = CaptureSummary & CompleteState;
/** Runs one capture. `total` adds the counts of the earlier passes to those of this one. */
type Pass = (total: (progress: CaptureProgress) => CaptureProgress) => Promise<Summary>;

interface ChangedDirectory {
  readonly ctimeNs: bigint;
  readonly isNew: boolean;
}

/** What has been stored since a pass began, of the changes that were made since then. */
class Findings {
  readonly beganMs = Date.now();
  /** The directories in which a file has changed. */
  readonly changed = new Uncaptured();
  /** The heads of the files that have become larger. */
  readonly grown: HeadEntry[] = [];
  /** The directories whose own times have changed. */
  readonly directories = new Map<string, ChangedDirectory>();
  /** Whether a change of any age was stored, other than growth. */
  hasChanges = false;

  constructor(readonly beganNs: bigint) {}

  /** A changed directory may have lost an entry that no capture has seen. That matters only beside other changes. */
  get doubtfulDirectories(): ReadonlyMap<string, ChangedDirectory> {
    return this.hasChanges ? this.directories : new Map();
  }
}

/**
 * Repeats the capture of a snapshot until the history holds a state that the tree has had (docs/internals/snapshots.md).
 *
 * Invariant: a pass reads each entry after it has begun. If all that it stores has a ctime from before that moment, each
 * entry was then as the history now has it, so the history holds the tree of that moment. An entry without a revision
 * may vanish before its directory is listed, which shows only in the ctime of that directory.
 *
 * Other captures of this replica count, too, until the snapshot is made: they store newer states of some paths.
 */
export class Steadiness implements Disposable {
  private findings: Findings | undefined;
  /** Matching a path against the excludes may take a turn of the event loop. */
  private noted: Promise<unknown> = Promise.resolve();
  private readonly globs: ReturnType<typeof globsOf>;
  private readonly observer = (item: Item): void => this.note(item);

  constructor(
    private readonly dependencies: SteadinessDependencies,
    private readonly scope: CaptureScope,
  ) {
    this.globs = globsOf({ path: scope.tree, exclude: scope.exclude ?? [] });
    dependencies.captures.onStored.add(this.observer);
  }

  /** Returns the result of the last pass, with the counts of all. */
  async run(pass: Pass): Promise<Summary> {
    let before: Summary | undefined;
    let untilMs = 0;
    for (let passes = 1; ; passes++) {
      const beganMs = performance.now();
      const findings = new Findings(await this.dependencies.captures.comparison.settledNs());
      this.findings = findings;
      const own = await pass((progress) => totalOf(before, progress));
      before = { ...own, ...totalOf(before, own) };
      await this.noted;
      await this.checkGrown(findings);
      // The root of the volume has no revisions, so no capture reports it.
      const root = this.scope.tree === "" ? await this.dependencies.volume.peek("." as FilePath) : undefined;
      if (root && root.ctimeNs >= findings.beganNs)
        findings.directories.set("", { ctimeNs: root.ctimeNs, isNew: false });
      if (findings.changed.paths.length + findings.doubtfulDirectories.size === 0) return before;
      const endMs = performance.now();
      untilMs ||= endMs + Math.max(REPEATS_MS_MIN, (endMs - beganMs) / 2);
      // A pass that has stored most of the tree says little about the time of the next, which only compares.
      const nextMs = ((endMs - beganMs) * own.unchanged) / Math.max(1, own.seen);
      if (passes < PASSES_MAX && endMs + nextMs < untilMs) continue;
      await this.checkDirectories(findings);
      return before;
    }
  }

  /** Where the history may hold no state that the tree has had; undefined for nowhere. It makes no call to the volume. */
  readonly directories = async (): Promise<string[] | undefined> => {
    await this.noted;
    const paths = this.findings?.changed.paths ?? [];
    return paths.length > 0 ? paths.toSorted() : undefined;
  };

  [Symbol.dispose](): void {
    this.dependencies.captures.onStored.delete(this.observer);
  }

  private note({ path, head, probed, isMinor }: Item): void {
    const { findings } = this;
    if (!findings || !isWithin(path, this.scope.tree) || (probed?.is !== "entry" && probed?.is !== "missing")) return;
    const stat = probed.is === "entry" ? probed.stat : undefined;
    const isDirectory = stat?.type === "directory";
    const isFuzzy = probed.is === "entry" && probed.isUnsteady;
    const isGrown = head?.type === "file" && stat?.type === "file" && hasGrown(head, stat) && !isFuzzy;
    findings.hasChanges ||= !isMinor && !isGrown;
    const sinceNs = probed.is === "entry" ? probed.stat.ctimeNs : probed.sinceNs;
    if (sinceNs < findings.beganNs || (isMinor && !isDirectory)) return;
    const add = (isSelected: boolean): void => {
      if (!isSelected) return;
      if (isGrown && findings.grown.length < DOUBTS_MAX) findings.grown.push(head);
      else if (!isDirectory) findings.changed.add(this.directoryOf(path));
      else if (findings.directories.size < DOUBTS_MAX)
        findings.directories.set(path, { ctimeNs: sinceNs, isNew: head?.type !== "directory" });
      else findings.changed.add(path);
    };
    const selects = this.globs.selects(path, isDirectory);
    if (typeof selects === "boolean") add(selects);
    else this.noted = Promise.all([this.noted, asHint(selects).then((isSelected) => add(isSelected ?? true))]);
  }

  private directoryOf(path: FilePath): string {
    return path === this.scope.tree ? path : parentOf(path);
  }

  /** A database grows, too. So a file counts as a log only if it still begins with the bytes of its former head. */
  private async checkGrown({ grown, changed }: Findings): Promise<void> {
    const { volume } = this.dependencies;
    const isAppended = async ({ path, sizeBytes, sha256 }: HeadEntry): Promise<boolean> => {
      await using live = await volume.locate(path);
      await using file = await openLive(volume, live, true);
      return sameBytes(await digestOf(file, sizeBytes, this.scope.signal), sha256);
    };
    await eachOf(grown.splice(0), PARALLEL, async (head) => {
      if (!(await asHint(isAppended(head)))) changed.add(this.directoryOf(head.path));
    });
    this.scope.signal?.throwIfAborted();
  }

  /**
   * Counts the doubtful directories as changed, except those whose ctime a change through the service explains. A ctime
   * shows only the last change, so what another program has removed before that one stays unknown.
   */
  private async checkDirectories(findings: Findings): Promise<void> {
    const { doubtfulDirectories, changed } = findings;
    const { journals, revisions } = this.dependencies;
    const open = new Set(doubtfulDirectories.keys());
    for (const path of open.size > 0 ? await journals.unpacked.paths() : []) {
      const above = treesAbove(path);
      const ownNs = above.some((each) => open.has(each)) ? await this.ownChangeNs(path, findings) : undefined;
      if (ownNs === undefined) continue;
      // The change has also made the parents that were missing, which the pass may not have met.
      for (const directory of above) {
        const found = doubtfulDirectories.get(directory);
        if (found && found.ctimeNs <= ownNs) open.delete(directory);
        if (!(found?.isNew ?? (directory !== "" && !(await revisions.head(directory))))) break;
      }
    }
    for (const directory of open) changed.add(directory);
  }

  /** The latest ctime that the service can have given the directory of `path` during the pass; undefined for none. */
  private async ownChangeNs(path: FilePath, { beganMs, beganNs }: Findings): Promise<bigint | undefined> {
    const { revisions, volume } = this.dependencies;
    let count = 0;
    for await (const { record } of revisions.back(path, await revisions.head(path))) {
      if (record.timeMs < beganMs - OWN_CHANGE_MS_MAX || ++count > REVISIONS_MAX) break;
      const change = changeOf(record, path);
      // These leave the directory as it is.
      if (!change || change.captured || change.inPlace || change.directoryBefore || change.kind === "ATTRIBUTES")
        continue;
      // A rename or a link dates the entry and its directory at once. A removal has only the time of its record.
      const entry = await asHint(volume.peek(path));
      if (entry) return entry.ctimeNs + OWN_LAG_NS;
      return beganNs + BigInt(Math.ceil(record.timeMs + OWN_CHANGE_MS_MAX - beganMs)) * 1_000_000n;
    }
    return undefined;
  }
}

function totalOf(before: CaptureProgress | undefined, own: CaptureProgress): CaptureProgress {
  if (!before) return own;
  return {
    ...own,
    seen: Math.max(before.seen, own.seen),
    unchanged: Math.min(before.unchanged, own.unchanged),
    added: before.added + own.added,
    changed: before.changed + own.changed,
    deleted: before.deleted + own.deleted,
    bytes: before.bytes + own.bytes,
  };
}
