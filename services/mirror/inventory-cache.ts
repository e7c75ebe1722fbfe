import { numberOf } from "../history/manifest/manifests.js";
import { eachOf } from "../model/async/each.js";
import { type MirrorDependencies, TRANSFERS_PARALLEL } from "./dependencies.js";
import { holds, type Inventory, isOutOfReach } from "./reader.js";
import { filesOf, isContentKey, type MirrorFile, type MirrorState, ownerOfKey } from "./state.js";
import { MirrorFileDeniedError, MirrorStoreError, type StoredFile } from "./stores/store.js";
import { TagFile } from "./tag-file.js";

/** The most mirror files that one periodic upload round checks with `stat`. The rounds rotate through all files. */
const CHECKED_MAX = 64;
const CHECKS_PARALLEL = 8;

/** Truncates to seconds, since a server may report times with different precision in listings and in HEAD replies. */
const secondOf = (file: StoredFile | undefined): number => Math.floor((file?.storedMs ?? 0) / 1_000);

/** A file that the store refuses to serve is treated as missing, and so is uploaded again. */
function ignoreDenied(error: unknown): undefined {
  if (!(error instanceof MirrorFileDeniedError)) throw error;
}

/**
 * Caches which files the mirror has, since a full listing in each upload round would cost too much.
 *
 * Mirror files must never change. To detect an overwrite, the cache keeps a tag for each file: its ETag, or its size
 * and mtime. If the tag changes, the file is read back, and is uploaded again unless it matches its digests.
 *
 * A new cache takes the tags of the shipper before it from the volume. It trusts a file without a tag if the newest
 * state (mirrored manifest) needs the file, and the store dates the file no later than that state. That alone would
 * miss an overwrite which the earlier shipper had not noticed before its last state. Other needed files are read back.
 */
export class InventoryCache {
  isListed = false;
  private inventory: Inventory = new Map();
  /** For each key: the tag that the file had when it was known to be intact. `forget` does not clear this map. */
  private readonly tags = new Map<string, string>();
  /**
   * For each file key: the number of the round in which the file was last checked with `stat`. `checks` counts the
   * rounds.
   */
  private asked = new Map<string, number>();
  private checks = 0;
  private readonly tagFile: TagFile;

  constructor(private readonly dependencies: MirrorDependencies) {
    this.tagFile = new TagFile(dependencies);
  }

  saveTags(): Promise<void> {
    return this.tagFile.saveIfDue(this.tags);
  }

  forget(): void {
    this.isListed = false;
  }

  /** Returns those of `files` that are missing or damaged in the mirror, according to the cache. */
  async lackingOf(files: readonly MirrorFile[], signal: AbortSignal): Promise<MirrorFile[]> {
    const { inventory } = this;
    await eachOf(files, TRANSFERS_PARALLEL, async (file) => {
      const found = inventory.get(file.key);
      const read = async (): Promise<void> => {
        for await (const _chunk of this.dependencies.reader.read(file, signal));
      };
      if (found && holds(inventory, file) && !found.isArchived && !(await this.isSound(found, read)))
        inventory.delete(file.key);
    });
    return files.filter((file) => !holds(inventory, file));
  }

  has(key: string): boolean {
    return this.inventory.has(key);
  }

  archivedOf(files: readonly MirrorFile[]): string[] {
    return files.flatMap(({ key }) => (this.inventory.get(key)?.isArchived ? key : []));
  }

  /**
   * Lists the whole mirror. A file of the state `newest` is trusted without a download if it was stored no later than
   * that state. Files are uploaded before their state, so a later time suggests an overwrite.
   */
  async list(newest: MirrorState | undefined, signal: AbortSignal): Promise<void> {
    const { reader, store } = this.dependencies;
    const inventory = await reader.inventory(signal);
    for (const key of this.tags.keys()) if (!inventory.has(key)) this.tags.delete(key);
    const own = newest && (await store.stat(newest.key, signal));
    if (own?.tag) this.tags.set(own.key, own.tag);
    // The state does not list its content packs. Each was sent for a state of its own generation or a later one.
    const isContent = (key: string): boolean =>
      isContentKey(key) && numberOf(ownerOfKey(key)) < newest!.manifest.generation;
    const keys = newest ? [...filesOf(newest).map(({ key }) => key), ...[...inventory.keys()].filter(isContent)] : [];
    const untagged = keys.filter((key) => !this.tags.has(key) && inventory.get(key)?.tag);
    const saved = untagged.length > 0 ? await this.tagFile.read() : undefined;
    for (const key of untagged) {
      const found = inventory.get(key)!;
      const tag = saved?.get(key);
      const isTrusted = secondOf(found) <= secondOf(own) && !newest?.lost.includes(key);
      if (tag) this.tags.set(key, tag);
      else if (isTrusted) this.setTag(key, found.tag!);
    }
    this.inventory = inventory;
    this.isListed = true;
  }

  /**
   * Returns the keys of the files of `state` that are now missing or damaged in the mirror. The result includes
   * `state.key` if the state itself is affected.
   */
  async check(state: MirrorState, isThorough: boolean, signal: AbortSignal): Promise<string[]> {
    const { inventory, dependencies } = this;
    const { store, reader } = dependencies;
    const files = filesOf(state);
    await eachOf(this.dueOf(files, isThorough), CHECKS_PARALLEL, async ({ key }) => {
      const known = inventory.get(key);
      const found = await store.stat(key, signal).catch(ignoreDenied);
      if (!found) return void inventory.delete(key);
      // Keep the archived flag from the listing, because some servers omit the storage class from HEAD replies.
      const staysArchived = known?.isArchived === true && secondOf(known) === secondOf(found);
      inventory.set(key, staysArchived ? { ...found, isArchived: true } : found);
    });
    const lacking = await this.lackingOf(files, signal);
    const own = await store.stat(state.key, signal).catch(ignoreDenied);
    const isThere = own && !own.isArchived && (await this.isSound(own, () => reader.unseal(own.key, signal)));
    const gone = lacking.map(({ key }) => key).filter((key) => !state.lost.includes(key));
    return isThere ? gone : [...gone, state.key];
  }

  /** Adds an uploaded file to the cache. Throws MirrorStoreError if the store does not show the file after the put. */
  async arrived(key: string, signal: AbortSignal): Promise<void> {
    const { store } = this.dependencies;
    const found = await store.stat(key, signal);
    if (!found) throw new MirrorStoreError(store.url, "written", `it has taken ${key}, and does not have it`);
    this.inventory.set(key, found);
    if (found.tag) this.setTag(key, found.tag);
  }

  private setTag(key: string, tag: string): void {
    if (this.tags.get(key) !== tag) this.tagFile.noteNew();
    this.tags.set(key, tag);
  }

  /** The files to `stat` in this round: those checked least recently, or all if `isThorough`. */
  private dueOf(files: readonly MirrorFile[], isThorough: boolean): MirrorFile[] {
    const before = this.asked;
    this.checks += 1;
    this.asked = new Map(files.map(({ key }) => [key, before.get(key) ?? this.checks - 1]));
    const due = files
      .filter((file) => holds(this.inventory, file))
      .sort((left, right) => this.asked.get(left.key)! - this.asked.get(right.key)!)
      .slice(0, isThorough ? undefined : CHECKED_MAX);
    for (const { key } of due) this.asked.set(key, this.checks);
    return due;
  }

  /** Whether a file is intact. An unchanged tag is trusted. Otherwise `read` is called to verify the file. */
  private async isSound({ key, tag }: StoredFile, read: () => Promise<unknown>): Promise<boolean> {
    if (!tag) return true;
    try {
      if (tag !== this.tags.get(key)) await read();
    } catch (error) {
      if (!isOutOfReach(error)) throw error;
      return false;
    }
    this.setTag(key, tag);
    return true;
  }
}
