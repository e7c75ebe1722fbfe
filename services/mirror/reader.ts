import path from "node:path";
import { newerPack } from "../history/packs/envelope.js";
import type { PackKey } from "../history/packs/keys.js";
import { PackRefusedError } from "../history/packs/pack.js";
import { eachOf } from "../model/async/each.js";
import { succeeded, type Volume } from "../volume/volume.js";
import { coverOf, type MirroredSegment, mirroredSegments } from "./audit-pieces.js";
import { MirrorDamagedError } from "./blocks.js";
import { checked } from "./files.js";
import { unsealed } from "./sealed.js";
import {
  decodeState,
  type MirrorFile,
  type MirrorState,
  OBJECTS,
  PACKS,
  parseStateKey,
  STATES,
  type StateName,
} from "./state.js";
import {
  MirrorFileDeniedError,
  MirrorFileMissingError,
  MirrorFileUnreadableError,
  type MirrorSource,
  type StoredFile,
} from "./stores/store.js";

/**
 * A download is fsynced each time this many bytes are written. Otherwise the journal fsync of a concurrent write could
 * wait behind gigabytes of dirty pages.
 */
const UNSYNCED_BYTES_MAX = 32 * 1024 * 1024;
const PIECES_PARALLEL = 4;

/** By key: the packs, tables and objects in a mirror. */
export type Inventory = Map<string, StoredFile>;

export const holds = (inventory: Inventory, { key, sizeBytes, isObject }: MirrorFile): boolean =>
  isObject ? inventory.has(key) : inventory.get(key)?.sizeBytes === sizeBytes;

/** Whether `error` means that the mirror is reachable, but its copy of the file is damaged or missing. */
export const isUnusable = (error: unknown): error is MirrorDamagedError | MirrorFileMissingError =>
  error instanceof MirrorDamagedError || error instanceof MirrorFileMissingError;

/** The mirror is reachable, but this file is not usable now: damaged, missing, archived, or under an unknown key. */
export const isOutOfReach = (
  error: unknown,
): error is MirrorDamagedError | MirrorFileMissingError | MirrorFileUnreadableError | PackRefusedError =>
  isUnusable(error) || error instanceof MirrorFileUnreadableError || error instanceof PackRefusedError;

/** Whether `error` suggests that another program, rather than Safefile, wrote the object. */
export const isForeignObject = (error: unknown): boolean =>
  error instanceof MirrorDamagedError || error instanceof MirrorFileDeniedError;

interface FetchOptions {
  readonly signal?: AbortSignal;
  readonly onBytes?: (sizeBytes: number) => void;
}

/**
 * Reads a mirror, and verifies all data against its digests. A mirror holds states (uploaded manifests), the files that
 * they list, and the audit trail. Each method may throw MirrorStoreError.
 */
export class MirrorReader {
  /**
   * The keys of objects that another program has stored under names that look like states. `MirrorLineage` adds them,
   * and `names` leaves them out.
   */
  readonly foreign = new Set<string>();

  constructor(
    readonly store: MirrorSource,
    readonly keys: readonly PackKey[],
  ) {}

  /** Lists the states, newest first. With `afterKey`, only those whose keys sort after it. */
  async names(signal?: AbortSignal, afterKey?: string): Promise<StateName[]> {
    const names: StateName[] = [];
    for await (const { key } of this.store.list(STATES, signal, afterKey)) {
      const name = parseStateKey(key);
      if (name && !this.foreign.has(key)) names.push(name);
    }
    return names.sort((left, right) => (left.key < right.key ? 1 : -1));
  }

  async inventory(signal?: AbortSignal): Promise<Inventory> {
    const inventory: Inventory = new Map();
    for (const directory of [PACKS, OBJECTS])
      for await (const file of this.store.list(directory, signal)) inventory.set(file.key, file);
    return inventory;
  }

  /**
   * Downloads and decodes a state. Throws MirrorDamagedError, MirrorFileMissingError, or PackRefusedError if the
   * encryption key is not given.
   */
  async open(name: StateName, signal?: AbortSignal): Promise<MirrorState> {
    const state = decodeState(name, await this.unseal(name.key, signal));
    if (!state) throw newerPack(name.key);
    return state;
  }

  /**
   * Returns the newest readable state, even if it lacks files. Damaged states are skipped. A missing encryption key
   * throws instead, because the operator can still supply the key.
   */
  async newest(): Promise<MirrorState | undefined> {
    return await this.firstOf(await this.names());
  }

  /** The first readable state of `names`. If there is none and access to one was denied, it throws that error. */
  async firstOf(names: readonly StateName[], signal?: AbortSignal): Promise<MirrorState | undefined> {
    let denied: Error | undefined;
    for (const name of names)
      try {
        return await this.open(name, signal);
      } catch (error) {
        if (error instanceof MirrorFileDeniedError) denied ??= error;
        else if (!isUnusable(error)) throw error;
      }
    if (denied) throw denied;
    return undefined;
  }

  /**
   * Streams `file` in the form in which the volume stores it. Throws MirrorFileMissingError if the file is missing. If
   * it is damaged, MirrorDamagedError is thrown before the stream ends.
   */
  read(file: MirrorFile, signal?: AbortSignal): AsyncIterable<Uint8Array> {
    const stored = this.store.get(file.key, signal);
    return checked(file, this.keys, file.isObject ? unsealed(this.keys, file.key, stored) : stored);
  }

  /**
   * Downloads `file` to the temporary name `draft`, verifies and fsyncs it, and renames it to `file.place`. The caller
   * must fsync the target directory.
   */
  fetch(file: MirrorFile, volume: Volume, draft: string, options: FetchOptions = {}): Promise<void> {
    return this.fromAnyVersion(file.key, () => this.fetchOnce(file, volume, draft, options));
  }

  private async fetchOnce(file: MirrorFile, volume: Volume, draft: string, { signal, onBytes }: FetchOptions) {
    const name = volume.control(draft);
    try {
      {
        await using handle = await volume.create(name);
        let position = 0;
        let synced = 0;
        for await (const chunk of this.read(file, signal)) {
          onBytes?.(chunk.length);
          await handle.write(chunk, position);
          position += chunk.length;
          if (position - synced < UNSYNCED_BYTES_MAX) continue;
          await handle.sync();
          synced = position;
        }
        await handle.sync();
      }
      const directory = path.dirname(file.place);
      for (const each of [path.dirname(directory), directory])
        await succeeded(volume.makeDirectory(volume.control(each)), ["EEXIST"]);
      await volume.rename(name, volume.control(file.place));
    } catch (error) {
      await volume.unlink(name).catch(() => undefined);
      throw error;
    }
  }

  /**
   * All audit segments. Each is truncated at its first unreadable piece (byte range), and `onSkipped` gets the error.
   */
  async *auditSegments(
    onSkipped?: (place: string, why: Error) => void,
  ): AsyncGenerator<{ place: string; bytes: Buffer }> {
    for (const segment of await mirroredSegments(this.store)) {
      const { place, pieces } = segment;
      const { bytes, problem } = await this.segment(segment);
      const isTruncated = pieces.some(({ to }) => to > bytes.length);
      if (isTruncated) onSkipped?.(place, problem ?? new MirrorFileMissingError(`the piece from byte ${bytes.length}`));
      if (bytes.length > 0) yield { place, bytes };
    }
  }

  /** The longest prefix of a segment that readable pieces cover. `problem` is the error of an unreadable piece. */
  async segment({ pieces }: MirroredSegment, signal?: AbortSignal) {
    const read = new Map<string, Buffer>();
    const problems = new Map<string, Error>();
    for (;;) {
      const cover = coverOf(pieces.filter(({ key }) => !problems.has(key)));
      const unread = cover.filter(({ key }) => !read.has(key));
      if (unread.length === 0) {
        const parts = cover.map(({ key, from }, at) => read.get(key)!.subarray((cover[at - 1]?.to ?? 0) - from));
        return { bytes: Buffer.concat(parts), problem: pieces.map(({ key }) => problems.get(key)).find(Boolean) };
      }
      await eachOf(unread, PIECES_PARALLEL, async ({ key, from, to }) => {
        try {
          const bytes = await this.unseal(key, signal);
          if (bytes.length !== to - from) throw new MirrorDamagedError(key, "its size does not match its name");
          read.set(key, bytes);
        } catch (error) {
          if (!isOutOfReach(error)) throw error;
          problems.set(key, error);
        }
      });
    }
  }

  /**
   * Downloads, decodes and verifies a file in the format of sealed.ts, such as a state or a piece of the audit trail.
   */
  unseal(key: string, signal?: AbortSignal): Promise<Buffer> {
    return this.fromAnyVersion(key, async () => {
      const parts: Uint8Array[] = [];
      for await (const part of unsealed(this.keys, key, this.store.get(key, signal))) parts.push(part);
      return Buffer.concat(parts);
    });
  }

  /** Tries `read` on each stored version of `key`. If all fail, it throws the first error. */
  private async fromAnyVersion<T>(key: string, read: () => Promise<T>): Promise<T> {
    for (let first: unknown; ; ) {
      try {
        return await read();
      } catch (error) {
        if (!isOutOfReach(error)) throw error;
        first ??= error;
        if (!this.store.passOver?.(key)) throw first;
      }
    }
  }
}
