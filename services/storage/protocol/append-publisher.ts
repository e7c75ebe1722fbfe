import { LRUCache } from "lru-cache";
import { ulid } from "ulid";
import { RevisionCorruptError } from "../../errors/index.js";
import { until } from "../../model/async/waiting.js";
import { sameBytes } from "../../model/content.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import { changeOf, type OperationRecord, type PathChange } from "../../model/record.js";
import { appendWithHoles } from "../../volume/holes.js";
import {
  codeOf,
  type Handle,
  ignoreNotPlain,
  NotPlainError,
  succeeded,
  unless,
  type Volume,
} from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { ContentCorruptError, type Store } from "../objects/store.js";
import { extendFile, extendRenamed, type InPlaceChange, isInPlace } from "./extend-file.js";
import { ignoreDamage } from "./heads.js";
import { committedName, removeTree } from "./names.js";
import { OutsideFiles } from "./outside-files.js";
import { remedyOf } from "./remedy.js";
import { UnpublishedError } from "./unpublished.js";

/**
 * How long a new append is left to its own replica. A second publisher is safe, but may have to read the whole file.
 */
const OWNER_MS = 1_000;
const REMOVALS_MAX = 16;
const COMPARED_MAX = 1_000;

/**
 * Publishes appends in place (docs/internals/appends.md). Such an append commits by renaming an empty directory to
 * `committed/<op>`, its marker. While the marker exists, the live file may lack the new bytes, and no later change of
 * the path begins. Any replica may publish at any time, and repeat that.
 */
export class AppendPublisher {
  private readonly outside: OutsideFiles;
  /** Appends whose files were compared. One that waits for space is retried at each heartbeat. */
  private readonly compared = new LRUCache<OperationId, true>({ max: COMPARED_MAX });
  /** The files that this replica's running appends have found at their paths. */
  private readonly opened = new Map<OperationId, Handle>();

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly store: Store,
  ) {
    this.outside = new OutsideFiles(volume, journals);
  }

  /** Keeps the file that an append has found open until disposal, in case another program renames it. */
  keepOpen(operation: OperationId, file: Handle): AsyncDisposable {
    this.opened.set(operation, file);
    return { [Symbol.asyncDispose]: async () => await this.takeOpened(operation)?.[Symbol.asyncDispose]() };
  }

  private takeOpened(operation: OperationId): Handle | undefined {
    const file = this.opened.get(operation);
    this.opened.delete(operation);
    return file;
  }

  /** Returns the error if the live file still lacks the bytes. `isOwn` is set for the operation's own call. */
  async publish(record: OperationRecord, isOwn: boolean): Promise<UnpublishedError | undefined> {
    const { operation } = record;
    const { path, revision } = record.changes[0] as PathChange;
    const isGone = async () => !(await this.isMarked(operation));
    const msMax = Math.min(OWNER_MS, record.timeMs + OWNER_MS - Date.now());
    if (!isOwn && (await until({ msMax, pauseMs: (attempt) => 2 * attempt }, isGone))) return undefined;
    const group = await this.groupOf(record);
    try {
      if (!isOwn) await this.volume.refresh(path);
      await this.write(operation, group).catch((error: unknown) => {
        if (!(error instanceof ContentCorruptError)) throw error;
        // Waiting would block the path for ever. The file stays, and counts as another program's (I18).
        this.journals.onDamage(new RevisionCorruptError({ path, revision, where: error.where }, error));
      });
      await this.unmark(operation);
      return undefined;
    } catch (error) {
      if (await isGone().catch(() => false)) return undefined;
      const cause = codeOf(error) === "EISDIR" ? new NotPlainError(path, "directory") : error;
      return new UnpublishedError(record, [path], cause, await remedyOf(this.volume, path, cause), group.slice(0, -1));
    }
  }

  private async isAtPath({ path, inode }: PathChange): Promise<boolean> {
    return (await unless(["ENOENT"], this.volume.peek(path)).catch(ignoreNotPlain))?.inode === inode;
  }

  private isMarked(operation: OperationId): Promise<boolean> {
    return this.volume.isThere(this.volume.control(committedName(operation)));
  }

  /** The records that commit with `leader`, oldest first and ending with its own, as far as they can be read. */
  private async groupOf(leader: OperationRecord): Promise<OperationRecord[]> {
    const { path } = leader.changes[0] as PathChange;
    const group: OperationRecord[] = [];
    for (let operation = leader.operation; operation !== NO_OPERATION; ) {
      const record = await this.journals.find(operation, path).catch(ignoreDamage);
      const change = record && changeOf(record, path);
      if (!record || !change || (record.leader ?? operation) !== leader.operation) break;
      group.unshift(record);
      operation = record.leader ? change.baseOperation : NO_OPERATION;
    }
    return group;
  }

  private async write(operation: OperationId, group: readonly OperationRecord[]): Promise<void> {
    const changes = group.flatMap((record) => record.changes);
    const change = changes.at(-1);
    if (!isInPlace(change)) throw new ContentCorruptError(`the record of ${operation}`);
    const inRecords = Buffer.concat(
      changes.flatMap(({ content }) => (content && "own" in content.body ? [content.body.own] : [])),
    );
    const isWhole = change.inPlace.offset + inRecords.length === change.content.sizeBytes;
    const bytes = isWhole ? inRecords : await addedBytes(this.store, change);
    const extension = {
      change,
      bytes,
      isDue: () => this.isMarked(operation),
      isCompared: this.compared.has(operation),
    };
    try {
      await using found = this.takeOpened(operation);
      if (await extendFile(this.volume, extension)) return;
      if (found && !(await this.isAtPath(change)) && (await extendRenamed(found, extension))) return;
    } finally {
      if (extension.isCompared) this.compared.set(operation, true);
    }
    if (await this.isMarked(operation)) await this.replace(operation, change, changes[0] as PathChange);
  }

  /**
   * Publishes the whole revision by a rename, because another program has changed the file since the append found it.
   * The copy is made inside the marker, so it is fenced when the marker goes (I3). `first` began the group.
   */
  private async replace(operation: OperationId, change: InPlaceChange, first: PathChange): Promise<void> {
    const { volume } = this;
    const { path, content, mtimeNs } = change;
    const found = await unless(["ENOENT", "EACCES"], volume.examine(path, content.sizeBytes)).catch(ignoreNotPlain);
    if (found?.sha256 && found.stat.inode !== change.inode && sameBytes(found.sha256, content.sha256)) return;
    const copy = volume.control(`${committedName(operation)}/c${ulid()}`);
    try {
      {
        await using file = await volume.create(copy);
        let position = 0;
        for await (const chunk of this.store.read(content)) {
          await appendWithHoles(file, chunk, position);
          position += chunk.length;
        }
        await file.setAttributes({ ...content, mtimeNs });
        await file.sync();
      }
      await using live = (await volume.locateWithParents(path)).live;
      await this.outside.replace(operation, first, copy, live);
    } catch (error) {
      await volume.unlink(copy).catch(() => undefined);
      throw error;
    }
  }

  /** Removes the marker, with the copies that other publishers have begun in it. */
  private async unmark(operation: OperationId): Promise<void> {
    const { volume } = this;
    const marker = committedName(operation);
    for (let attempt = 1; ; attempt++) {
      const removing = unless(["ENOENT"], volume.removeDirectory(volume.control(marker)));
      if (await succeeded(removing, attempt < REMOVALS_MAX ? ["ENOTEMPTY", "EEXIST"] : [])) return;
      await removeTree(volume, marker);
    }
  }
}

/** What an append, with the followers of its group, adds to the file. Throws ContentCorruptError. */
export async function addedBytes(store: Store, { content, inPlace }: InPlaceChange): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of store.read(content, inPlace.offset)) chunks.push(chunk);
  return Buffer.concat(chunks);
}
