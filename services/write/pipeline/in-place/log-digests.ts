import { createHash, type Hash } from "node:crypto";
import { Cache } from "../../../memory/cache.js";
import { type Content, sameBytes } from "../../../model/content.js";
import type { FilePath } from "../../../model/paths/path.js";
import type { Packed } from "../../../storage/journal/packed.js";
import { ContentCorruptError, readHandle, type Store } from "../../../storage/objects/store.js";
import { ignoreDamage } from "../../../storage/protocol/heads.js";
import { type LiveName, unless, type Volume } from "../../../volume/volume.js";

/** The number of unpacked appends at which a log asks for compaction. A read of a revision follows each of them. */
const LINKS_MAX = 8192;

/** A revision of a log, and its live file. */
export interface Log {
  readonly live: LiveName;
  readonly content: Content;
  readonly revision: number;
}

interface Known {
  /** The state of SHA-256 after `sizeBytes`. It is never updated, only copied. */
  readonly hash: Hash;
  readonly sizeBytes: number;
  /** The generation of the packs in which the store was found to hold the log. */
  readonly generation: number;
  /** The revision at which compaction is due. */
  readonly dueRevision: number;
}

/**
 * Keeps the unfinished SHA-256 of each log, so that a replica digests a log once, and then only what was added. A kept
 * state is only a guess: it counts if, after the missing bytes, it gives the digest that the revision's record has.
 */
export class LogDigests {
  private readonly known = new Cache<FilePath, Known>("logDigests");

  constructor(
    private readonly volume: Volume,
    private readonly store: Store,
    private readonly packed: Pick<Packed, "refresh">,
    /** Starts a compaction, without waiting for it. */
    private readonly compact: () => void,
  ) {}

  /** The state of SHA-256 at the end of `log`. Undefined if the store cannot give that revision back (I4). */
  async of(log: Log, signal: AbortSignal): Promise<Hash | undefined> {
    const { store } = this;
    const { live, content, revision } = log;
    const before = this.known.get(live.path);
    const generation = await this.packed.refresh();
    const resumed = before && (await this.resume(before, log, signal));
    let dueRevision = resumed && before.generation === generation ? before.dueRevision : undefined;
    // These checks cost as much as the chain of deltas is long, so they are repeated only when the packs have changed.
    if (dueRevision === undefined) {
      const links = (await store.holds(content).catch(ignoreDamage)) && (await store.linksOf(content));
      if (typeof links !== "number") return undefined;
      dueRevision = revision - links + LINKS_MAX;
    }
    const hash = resumed ?? (await continued(createHash("sha256"), store.readUndigested(content), content, signal));
    if (!hash) return undefined;
    if (revision >= dueRevision) {
      this.compact();
      dueRevision = revision + LINKS_MAX;
    }
    this.known.set(live.path, { hash, sizeBytes: content.sizeBytes, generation, dueRevision });
    return hash.copy();
  }

  /** Notes the state at the end of a revision that is about to follow the one that `of` was last asked for. */
  advance(path: FilePath, hash: Hash, sizeBytes: number): void {
    const known = this.known.get(path);
    if (known) this.known.set(path, { ...known, hash: hash.copy(), sizeBytes });
  }

  private async resume({ hash, sizeBytes }: Known, { live, content }: Log, signal: AbortSignal) {
    const { body } = content;
    const missingBytes = content.sizeBytes - sizeBytes;
    if (missingBytes <= 0) return await continued(hash.copy(), [], content, signal);
    if ("own" in body && body.own.length === missingBytes)
      return await continued(hash.copy(), [body.own], content, signal);
    await using file = await unless(["ENOENT"], this.volume.openFollowed(live));
    return file && (await continued(hash.copy(), readHandle(file, sizeBytes, content.sizeBytes), content, signal));
  }
}

/** `hash` after `chunks`, if it then has the digest of `content`. */
async function continued(
  hash: Hash,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  content: Content,
  signal: AbortSignal,
): Promise<Hash | undefined> {
  try {
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      hash.update(chunk);
    }
  } catch (error) {
    if (error instanceof ContentCorruptError) return undefined;
    throw error;
  }
  return sameBytes(hash.copy().digest(), content.sha256) ? hash : undefined;
}
