import { posix } from "node:path";
import { type FileInfo, FileType, type Revision } from "../gen/safefile/v1/common_pb.js";
import { releaseNote, releaseOf, releaseTarget } from "../paths/release-link.js";
import { bytesOfSpelling } from "../paths/spelling.js";
import { isReason } from "../safefile-error.js";
import type { TreeStep } from "../tree-steps.js";
import type { SyncContext } from "./context.js";
import { SyncError } from "./sync-error.js";
import { unlessNotFound } from "./target-tree.js";

const NUMBERED = /^([1-9]\d{0,14})(\.json|\.new)?$/;
/** How many revisions of the link are searched for the last release that it pointed to. */
const REVISIONS_MAX = 100;

/**
 * The releases of a deployed path. Release N is the directory `PATH.releases/N`, and PATH is a symbolic link to the
 * release that is served. Changing that link is called a switch.
 *
 * A release is built together with an empty file `N.new`, its "mark". The first switch to the release replaces the mark
 * by `N.json`, its "note", which names the previous release. A directory with neither file is not treated as a release,
 * and is never deleted.
 */
export class Releases {
  readonly directory: string;
  /** The release directories and (below) their notes, by release number. */
  readonly trees = new Map<number, FileInfo>();
  readonly notes = new Map<number, FileInfo>();
  /** The directories that have neither note nor mark. */
  readonly unmarked = new Set<number>();
  /** The next release number: higher than every number in the directory. */
  next = 1;

  private constructor(
    private readonly context: SyncContext,
    readonly path: string,
    /** What is at the path. */
    readonly found: FileInfo | undefined,
  ) {
    this.directory = `${path}.releases`;
  }

  static async read(context: SyncContext, path: string): Promise<Releases> {
    const { client, signal } = context;
    // Read the link before listing the releases. A later switch requires that the link is still as it was read here. So
    // if another deploy switches during the listing, our switch fails and does not act on an outdated list.
    const releases = new Releases(context, path, await client.stat(path, { signal }).catch(unlessNotFound));
    const directories = new Map<number, FileInfo>();
    const marked = new Set<number>();
    try {
      for await (const entry of client.list(releases.directory, { signal })) {
        const [, digits, ending] = NUMBERED.exec(posix.basename(entry.path)) ?? [];
        if (!digits) continue;
        const number = Number(digits);
        releases.next = Math.max(releases.next, number + 1);
        if (entry.type === FileType.DIRECTORY && !ending) directories.set(number, entry);
        if (entry.type === FileType.FILE && ending) marked.add(number);
        if (entry.type === FileType.FILE && ending === ".json") releases.notes.set(number, entry);
      }
    } catch (error) {
      unlessNotFound(error);
    }
    for (const [number, entry] of directories)
      if (marked.has(number)) releases.trees.set(number, entry);
      else releases.unmarked.add(number);
    return releases;
  }

  /** The release that the link leads to. */
  get current(): number | undefined {
    const number = releaseOf(this.path, this.found?.linkTarget);
    return number && this.trees.has(number) ? number : undefined;
  }

  /**
   * The current release. If the link points elsewhere, such as to a maintenance page, returns the most recently served
   * release that still exists.
   */
  async lastServed(): Promise<number | undefined> {
    const { client, signal } = this.context;
    if (this.current || this.notes.size === 0) return this.current;
    let left = REVISIONS_MAX;
    try {
      for await (const revision of client.revisions(this.path, { signal })) {
        const number = releaseOf(this.path, revision.linkTarget);
        if (number && this.trees.has(number)) return number;
        if (--left === 0) break;
      }
    } catch (error) {
      unlessNotFound(error);
    }
    return undefined;
  }

  /**
   * The newest revision of a release's note, or of its mark if it was never served. That revision records who deployed
   * the release, and with which labels.
   */
  async deployOf(number: number): Promise<Revision | undefined> {
    const { client, signal } = this.context;
    const path = this.notes.get(number)?.path ?? this.markOf(number);
    return (await client.revisions(path, { pageSize: 1, signal }).next().catch(unlessNotFound))?.value;
  }

  pathOf(number: number): string {
    return `${this.directory}/${number}`;
  }

  /** The release that was current before this one, if it is still kept. */
  async previousOf(number: number): Promise<number | undefined> {
    const note = this.notes.get(number);
    if (!note) return undefined;
    const { bytes } = await this.context.client.read(note.path, { signal: this.context.signal });
    try {
      const { previous } = JSON.parse(Buffer.from(bytes).toString());
      return previous < number && this.trees.has(previous) ? previous : undefined;
    } catch {
      throw new SyncError("note-damaged", `${note.path} is damaged.`, "Roll it back, or delete it.");
    }
  }

  /**
   * Returns the releases to delete so that `keep` remain, oldest first. It keeps `last`, then the release that was
   * served before `last`, and so on. If that gives fewer than `keep`, it also keeps the newest other releases that were
   * ever served.
   */
  async beside(last: number | undefined, keep: number): Promise<number[]> {
    const kept = new Set<number>();
    for (let at = last; at && kept.size < keep; at = await this.previousOf(at)) kept.add(at);
    const all = [...this.trees.keys()].sort((left, right) => left - right);
    for (const number of all.toReversed()) if (kept.size < keep && this.notes.has(number)) kept.add(number);
    return all.filter((number) => !kept.has(number));
  }

  markOf(number: number): string {
    return `${this.pathOf(number)}.new`;
  }

  /** Replaces the link, unless that has changed since it was read. */
  linkStep(number: number): TreeStep {
    const { path, found } = this;
    const condition =
      found?.type === FileType.DIRECTORY ? { replaceType: true } : found ? { etag: found.etag } : { ifRevision: 0 };
    return { action: "link", path, target: this.targetOf(number), ...condition };
  }

  noteStep(number: number, previous: number | undefined): TreeStep {
    const data = Buffer.from(releaseNote(previous));
    return { action: "write", path: `${this.pathOf(number)}.json`, data, ifRevision: 0 };
  }

  markStep(number: number): TreeStep {
    return { action: "write", path: this.markOf(number), data: new Uint8Array(), ifRevision: 0 };
  }

  /**
   * The step that removes the mark `N.new`. It fails if the mark is already gone. Both switching to a new release and
   * deleting an unserved release include this step, so the two cannot both succeed.
   */
  unmarkStep(number: number): TreeStep {
    return { action: "remove", path: this.markOf(number) };
  }

  /** Deletes a release with its note or mark. */
  removalSteps(number: number): TreeStep[] {
    const note = this.notes.get(number);
    const beside: TreeStep = note ? { action: "remove", path: note.path, etag: note.etag } : this.unmarkStep(number);
    return [{ action: "remove", path: this.pathOf(number), recursive: true }, beside];
  }

  private targetOf(number: number): Uint8Array {
    return bytesOfSpelling(releaseTarget(this.path, number));
  }
}

/** Whether another deploy or switch has come first. */
export const isOvertaken = (error: unknown): boolean =>
  isReason(error, "PRECONDITION_FAILED") || isReason(error, "ALREADY_EXISTS") || isReason(error, "PATH_NOT_FOUND");
