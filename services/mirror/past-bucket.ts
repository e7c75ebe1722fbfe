import { AUDIT_DIRECTORY } from "../monitoring/audit/segment.js";
import { parsePieceKey } from "./audit-pieces.js";
import { OBJECTS, PACKS, parseStateKey, STATES, type StateName } from "./state.js";
import type { MirrorSource, MirrorStore, StoredFile, StoredVersion } from "./stores/store.js";

/** The version id that S3 gives an object that was stored while the bucket's versioning was off. */
const NO_ID = "null";

/** By object key: all its versions and delete markers, oldest first. */
type Histories = Map<string, StoredVersion[]>;

/** A mirror state (an uploaded manifest) that is dated before the time to rebuild, but was uploaded after that time. */
export interface LateState {
  readonly name: StateName;
  readonly storedMs: number;
}

/**
 * A read-only view of a versioned bucket as it was at a target time (docs/internals/rebuild.md).
 *
 * Anyone with the replicas' credentials can delete or overwrite every file, and upload backdated states (mirrored
 * manifests). The view relies on two facts that such an attacker cannot change: only the server timestamps a version,
 * and Safefile never changes a mirror file. So states are selected by the server's timestamps, and the oldest version
 * of each key is tried first.
 */
export class PastBucket implements MirrorSource {
  readonly url: string;
  /** For each key: the index of the version that `get` reads. `passOver` advances it when a version proves unusable. */
  private readonly passed = new Map<string, number>();

  private constructor(
    private readonly store: MirrorStore,
    /** The visible versions, without delete markers. */
    private readonly files: Histories,
    /** The newest state that is hidden because it was uploaded after the target time. */
    readonly late: LateState | undefined,
  ) {
    this.url = store.url;
  }

  /**
   * Returns the view at `timeMs`, or undefined if the store keeps no versions. Throws VersionsRefusedError if the
   * versions cannot be listed.
   */
  static async at(store: MirrorStore, timeMs: number): Promise<PastBucket | undefined> {
    const states = await statesIn(store);
    if (![...states.values()].flat().some(({ id }) => id !== NO_ID)) return undefined;
    const arrivals = [...states].flatMap(([key, history]) => {
      const storedMs = history.find(({ isDeletion }) => !isDeletion)?.storedMs;
      return storedMs === undefined ? [] : { name: parseStateKey(key)!, storedMs };
    });
    // If every state was uploaded after the target time, assume that the mirror was copied into this bucket later. The
    // upload times then mean nothing, so no state is hidden.
    const isCopy = arrivals.every(({ storedMs }) => storedMs > timeMs);
    const untilMs = isCopy ? Number.POSITIVE_INFINITY : timeMs;
    const lastMs = arrivals.reduce((last, { storedMs }) => (storedMs > timeMs ? last : Math.max(last, storedMs)), 0);
    // Hide keys that were deleted before `lastMs`, the last upload of a state up to the target time. The mirror was
    // still working then, so such a deletion was no attack: the key had expired, or belonged to an earlier volume.
    const isKept = (history: StoredVersion[]) => !history.findLast(({ storedMs }) => storedMs < lastMs)?.isDeletion;
    const files: Histories = new Map();
    const add = (versions: StoredVersion[]): void => {
      const held = versions.filter(({ isDeletion }) => !isDeletion);
      if (held[0]) files.set(held[0].key, held);
    };
    for (const history of states.values())
      if (isKept(history)) add(history.filter(({ storedMs }) => storedMs <= untilMs));
    // List the files after the states: files are uploaded first, so no file of a listed state is missed.
    for (const directory of [PACKS, OBJECTS])
      for (const history of (await historiesIn(store, directory)).values()) add(history);
    const pieces = [...(await historiesIn(store, AUDIT_DIRECTORY)).values()].filter(isKept);
    for (const history of trailOf(pieces, untilMs)) add(history);
    const late = arrivals.filter(({ name, storedMs }) => storedMs > untilMs && name.endMs <= timeMs);
    return new PastBucket(store, files, late.sort((left, right) => right.name.timeMs - left.name.timeMs)[0]);
  }

  async *list(directory: string, _signal?: AbortSignal, afterKey = ""): AsyncGenerator<StoredFile> {
    for (const [key, [first]] of this.files) if (key.startsWith(`${directory}/`) && key > afterKey) yield first!;
  }

  get(key: string, signal?: AbortSignal): AsyncIterable<Uint8Array> {
    return this.store.get(key, signal, this.files.get(key)?.[this.passed.get(key) ?? 0]?.id);
  }

  passOver(key: string): boolean {
    const next = ((this.passed.get(key) ?? 0) + 1) % (this.files.get(key)?.length ?? 1);
    this.passed.set(key, next);
    return next > 0;
  }
}

/** The upload time of the newest state among all versions, deleted or not. Throws VersionsRefusedError. */
export async function lastArrivalIn(store: MirrorStore): Promise<number | undefined> {
  let lastMs: number | undefined;
  for (const history of (await statesIn(store)).values()) {
    const first = history.find(({ isDeletion }) => !isDeletion);
    if (first) lastMs = Math.max(lastMs ?? 0, first.storedMs, parseStateKey(first.key)!.endMs);
  }
  return lastMs;
}

async function statesIn(store: MirrorStore): Promise<Histories> {
  return new Map([...(await historiesIn(store, STATES))].filter(([key]) => parseStateKey(key)));
}

async function historiesIn(store: MirrorStore, directory: string): Promise<Histories> {
  const histories: Histories = new Map();
  for await (const version of store.versions?.(directory) ?? [])
    if (!histories.get(version.key)?.push(version)) histories.set(version.key, [version]);
  // Sort oldest first. Timestamps may be whole seconds, so ties are ordered by the listing, with delete markers last.
  for (const history of histories.values())
    history.reverse().sort((left, right) => left.storedMs - right.storedMs || +left.isDeletion - +right.isDeletion);
  return histories;
}

/**
 * Selects the visible pieces (uploaded byte ranges) of the audit trail's files. Pieces uploaded after `untilMs` are
 * included, because they record the calls that the rebuild loses, and their callers. But such a piece may only extend a
 * file. If it overlaps bytes that were uploaded by `untilMs`, it could be a forgery, and is dropped.
 */
function trailOf(histories: readonly StoredVersion[][], untilMs: number): StoredVersion[][] {
  const pieces = histories.flatMap((history) => {
    const first = history.find(({ isDeletion }) => !isDeletion);
    const piece = first && parsePieceKey(first.key);
    return piece ? { ...piece, history, isLater: first.storedMs > untilMs } : [];
  });
  const ends = new Map<string, number>();
  for (const { place, to, isLater } of pieces) if (!isLater) ends.set(place, Math.max(to, ends.get(place) ?? 0));
  return pieces
    .filter(({ place, from, isLater }) => !isLater || from >= (ends.get(place) ?? 0))
    .map(({ history }) => history);
}
