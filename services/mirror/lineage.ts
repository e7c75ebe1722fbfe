/**
 * Checks that a mirror belongs to this volume. A "state" is a manifest that was uploaded to the mirror. An "intent
 * record" is a file that the volume stores before each such upload. A manifest's epoch is its sequence number.
 */
import { hash } from "node:crypto";
import { numberOf } from "../history/manifest/manifests.js";
import { shellWord } from "../model/paths/shown-name.js";
import { RebuildMark } from "../storage/recovery/rebuild-mark.js";
import { orFromReserve } from "../volume/reserve/reserve-use.js";
import { succeeded, type Volume } from "../volume/volume.js";
import { type MirrorDependencies, NOTES } from "./dependencies.js";
import { isForeignObject, isOutOfReach } from "./reader.js";
import type { MirrorState, StateName } from "./state.js";

const NOTE = /^offered\.([0-9a-f]+)\.(.+)$/;
/**
 * The maximum number of attempts to match the newest state with an intent record. An attempt fails if another replica
 * uploads a newer state right after the listing, and deletes the intent record of the listed state.
 */
const READS_MAX = 5;
/** The tolerance for comparing an mtime, since some file systems store whole seconds only. */
const COARSE_MS = 1_000;

/** The mirror holds the history of another volume, or of a diverged copy of this one. The mirror is left untouched. */
export class MirrorRefusedError extends Error {
  constructor(url: string, what: string) {
    super(
      `The mirror ${url} holds ${what}, so it is left as it is. If that history is the one you want, stop the replicas and run \`safefile-server rebuild DIR --from ${shellWord(url)} --in-place\`. Otherwise set a new mirrorUrl.`,
    );
    this.name = "MirrorRefusedError";
  }
}

export interface NewestState {
  readonly name: StateName;
  /** Undefined if the state is unreadable. */
  readonly state: MirrorState | undefined;
  /** The mirror was rolled back: it once had later states of this volume. */
  readonly isPutBack?: boolean;
}

/**
 * Decides whether this volume continues the history in the mirror, so that a copy or an old backup of the volume never
 * overwrites or expires that history.
 *
 * Invariant: before a state is uploaded, the volume durably stores its intent record ("note" in the code), the file
 * `offered.<id>.<manifest>`. A copy of the volume lacks the records of all states uploaded after the copy was made. So
 * a non-empty mirror is written only if its newest state meets three conditions: it has this volume's id, the volume
 * has reached its epoch, and the volume has its intent record.
 *
 * Old intent records are deleted, so a mirror that was rolled back has a newest state without a record. `wasPassed`
 * recognizes and accepts that case. Objects that are only named like a state are reported and skipped (`isForeign`).
 * `confirm` resolves the race of two volumes that both find the mirror empty.
 */
export class MirrorLineage {
  constructor(
    private readonly dependencies: MirrorDependencies,
    private readonly onForeign: (key: string) => void,
  ) {}

  /**
   * Returns the mirror's newest state, ignoring the state `besideKey`. `known` is the previous result: if it is still
   * the newest, the call costs one short listing. Throws MirrorRefusedError if the state is not this volume's.
   */
  async newest(
    known: NewestState | undefined,
    signal: AbortSignal,
    besideKey?: string,
  ): Promise<NewestState | undefined> {
    const { reader, store, sealer } = this.dependencies;
    const first = async (afterKey?: string) =>
      (await reader.names(signal, afterKey)).find(({ key }) => key !== besideKey);
    let unknown: string | undefined;
    for (let attempt = 1; ; attempt++) {
      const name = (known && (await first(known.name.key.slice(0, -1)))) ?? (await first());
      if (!name) return undefined;
      if (name.key === known?.name.key) return known;
      let problem: unknown;
      const state = await reader.open(name, signal).catch((error: unknown) => {
        if (!isOutOfReach(error)) throw error;
        problem = error;
        return undefined;
      });
      if (state && state.format.volumeId !== sealer.volumeId)
        throw new MirrorRefusedError(store.url, `the history of another volume, ${state.format.volumeId}`);
      if (await this.isOwn(name)) return { name, state };
      if (name.key === unknown || attempt === READS_MAX) {
        if (state && (await this.wasPassed(name))) return { name, state, isPutBack: true };
        if (await this.isForeign(name, problem, signal)) {
          reader.foreign.add(name.key);
          this.onForeign(name.key);
          return await this.newest(known, signal, besideKey);
        }
        const when = (await this.isBehind(name)) ? "an earlier" : "a later";
        const whose = state ? `a copy of this volume, or ${when} state of it` : "another volume, or a copy of this one";
        throw new MirrorRefusedError(store.url, `a state of ${new Date(name.timeMs).toISOString()} from ${whose}`);
      }
      unknown = name.key;
    }
  }

  /**
   * Call this after uploading the state `name` as the successor of `before`. If two volumes have uploaded concurrently,
   * at least one sees the other's state here. That volume deletes its own state, and throws MirrorRefusedError.
   */
  async confirm(name: StateName, before: NewestState | undefined, signal: AbortSignal): Promise<void> {
    try {
      await this.newest(before, signal, name.key);
    } catch (error) {
      // Ignore a failed delete. Both volumes' states then stay, but only one is the newest. The other volume has no
      // intent record for that state, and so is refused at its next upload.
      if (error instanceof MirrorRefusedError)
        await this.dependencies.store.remove(name.key, signal).catch(() => undefined);
      throw error;
    }
    if (before) await this.arrived(name, before.name);
  }

  /**
   * Whether a later manifest than this state's has an intent record. A prune (the removal of all older states) writes
   * such a record before it deletes files. So if there is one, files that this state needs may be gone.
   */
  async isOvertaken({ epoch }: StateName): Promise<boolean> {
    const { archive, locationId } = this.dependencies;
    const later = (await this.notes()).filter(
      ({ location, manifestName }) => location === locationId && numberOf(manifestName) > epoch,
    );
    if (later.length === 0) return false;
    // Ignore intent records whose epoch is above that of the current manifest. No running replica can have written
    // them; they are left over from before `history/` was restored from a backup.
    const present = numberOf((await archive.manifests.current()).name);
    return later.some(({ manifestName }) => numberOf(manifestName) <= present);
  }

  /**
   * Durably writes the intent record for a manifest. Call this before uploading that manifest. A prune calls it too, so
   * that uploads of earlier manifests stop (see `isOvertaken`).
   */
  async recordIntent(manifestName: string): Promise<void> {
    await writeIntent(this.dependencies.volume, this.dependencies.locationId, manifestName);
  }

  /**
   * After an upload, deletes the intent records from the mirror's previous state (`before`) up to, but excluding, the
   * new state. Older records stay, because the recent uploads may have gone into the bare mount point of an unmounted
   * mirror. Once the real mirror is mounted again, its newest state is an older one, and must still have its record.
   */
  private async arrived({ epoch }: StateName, before: StateName): Promise<void> {
    const { volume, locationId } = this.dependencies;
    for (const { leaf, location, manifestName } of await this.notes())
      if (location === locationId && numberOf(manifestName) >= before.epoch && numberOf(manifestName) < epoch)
        await succeeded(volume.unlink(volume.control(`${NOTES}/${leaf}`)), ["ENOENT"]);
  }

  /** Whether this volume has shipped the state. Records for any URL qualify, since the mirror may have been moved. */
  private async isOwn({ manifestName, epoch }: StateName): Promise<boolean> {
    const { name } = await this.dependencies.archive.manifests.current();
    if (name === manifestName) return true;
    // The volume must also have passed the state's epoch. If it has the intent record but a lower epoch, `history/` was
    // restored from a backup, and the mirror has the newer history.
    return numberOf(name) > epoch && (await this.notes()).some((note) => note.manifestName === manifestName);
  }

  private async isBehind({ epoch }: StateName): Promise<boolean> {
    return epoch < numberOf((await this.dependencies.archive.manifests.current()).name);
  }

  /**
   * Whether the mirror was rolled back to `name`, an earlier state of this volume. That is assumed if all intent
   * records for this mirror are later than the state, both by epoch and by time.
   *
   * The comparisons rule out a state from a diverged copy of the volume. If this volume is an old backup, it still has
   * a record with an epoch below the state's. If a copy has uploaded the state after this volume's last upload, the
   * state's time is later than the records.
   */
  private async wasPassed(name: StateName): Promise<boolean> {
    const { volume, locationId } = this.dependencies;
    const notes = (await this.notes()).filter(({ location }) => location === locationId);
    for (const { leaf, manifestName } of notes) {
      const notedMs = Number(((await volume.stat(volume.control(`${NOTES}/${leaf}`)))?.mtimeNs ?? 0n) / 1_000_000n);
      if (numberOf(manifestName) <= name.epoch || notedMs + COARSE_MS < name.timeMs) return false;
    }
    return notes.length > 0 && (await this.isBehind(name));
  }

  private notes() {
    return notesOn(this.dependencies.volume);
  }

  /**
   * Whether `name` is another program's object that is only named like a state. This requires that an earlier state is
   * readable. Otherwise these may be another volume's states, which our credentials cannot read.
   */
  private async isForeign(name: StateName, error: unknown, signal: AbortSignal): Promise<boolean> {
    const { reader } = this.dependencies;
    if (!isForeignObject(error)) return false;
    const earlier = (await reader.names(signal)).filter(({ key }) => key < name.key);
    return (await reader.firstOf(earlier, signal).catch(() => undefined)) !== undefined;
  }
}

export const locationIdOf = (url: string): string => hash("sha256", url).slice(0, 16);

/** Whether the volume has an intent record for this state or a later one, for any mirror. */
export const hasIntent = async (volume: Volume, { epoch }: StateName): Promise<boolean> =>
  (await notesOn(volume)).some(({ manifestName }) => numberOf(manifestName) >= epoch);

/** Lets a store that was rebuilt from its mirror resume shipping after the state `last`, with the old volume id. */
export async function continueMirror(volume: Volume, url: string, last: StateName): Promise<void> {
  await writeIntent(volume, locationIdOf(url), last.manifestName);
  await new RebuildMark(volume).set();
}

async function writeIntent(volume: Volume, locationId: string, manifestName: string): Promise<void> {
  await orFromReserve(async () => {
    if (await succeeded(volume.makeDirectory(volume.control(NOTES)), ["EEXIST"]))
      await volume.syncDirectory(volume.control("."));
    const note = volume.control(`${NOTES}/offered.${locationId}.${manifestName}`);
    // Only the name matters. The file has content because cleanup tools delete empty files.
    await succeeded(volume.createWith(note, "The mirror may have the manifest in this name.\n", true), ["EEXIST"]);
  });
  await volume.syncDirectory(volume.control(NOTES));
}

async function notesOn(volume: Volume) {
  return ((await volume.list(volume.control(NOTES))) ?? []).flatMap((leaf) => {
    const [, location, manifestName] = NOTE.exec(leaf) ?? [];
    return manifestName ? { leaf, location, manifestName } : [];
  });
}
