import { hash } from "node:crypto";
import { numberOf } from "../history/manifest/manifests.js";
import { shellWord } from "../model/shell-word.js";
import { RebuildMark } from "../storage/recovery/rebuild-mark.js";
import { orFromReserve } from "../volume/reserve-use.js";
import { succeeded, type Volume } from "../volume/volume.js";
import { type MirrorDependencies, NOTES } from "./dependencies.js";
import { isForeignObject, isOutOfReach } from "./reader.js";
import type { MirrorState, StateName } from "./state.js";

const NOTE = /^offered\.([0-9a-f]+)\.(.+)$/;
/** Another replica may ship a state, and drop the note of the one before, between a listing and a look at the notes. */
const READS_MAX = 5;
/** Some file systems keep whole seconds only. */
const COARSE_MS = 1_000;

/** The mirror holds a history that this volume does not continue. Nothing is written to it, or removed. */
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
  /** Undefined if it does not read. */
  readonly state: MirrorState | undefined;
  /** The mirror has had later states of this volume. */
  readonly isPutBack?: boolean;
}

/**
 * Tells whether this volume continues the history in the mirror. Before a state is put, the volume durably notes the
 * name of its manifest. So a copy of the volume, or an older backup, knows no state that was shipped after it was made.
 */
export class MirrorLineage {
  constructor(
    private readonly dependencies: MirrorDependencies,
    private readonly onForeign: (key: string) => void,
  ) {}

  /** The newest state in the mirror; `known` if that is still so, for one short listing. Throws MirrorRefusedError. */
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
   * Call this after the state `name` was put behind `before`. Two volumes that have looked together have both put one, and
   * at least one of them sees the other's here. That one takes its own back, and throws MirrorRefusedError.
   */
  async confirm(name: StateName, before: NewestState | undefined, signal: AbortSignal): Promise<void> {
    try {
      await this.newest(before, signal, name.key);
    } catch (error) {
      // If the store keeps it, the next round of one of the two is refused.
      if (error instanceof MirrorRefusedError)
        await this.dependencies.store.remove(name.key, signal).catch(() => undefined);
      throw error;
    }
    if (before) await this.arrived(name, before.name);
  }

  /** Whether another replica has offered a later manifest. Its prune may then remove files of the state `name`. */
  async isOvertaken({ epoch }: StateName): Promise<boolean> {
    const { archive, locationId } = this.dependencies;
    const later = (await this.notes()).filter(
      ({ location, manifestName }) => location === locationId && numberOf(manifestName) > epoch,
    );
    if (later.length === 0) return false;
    // Notes beyond the present manifest are left over where `history/` has come back from a backup.
    const present = numberOf((await archive.manifests.current()).name);
    return later.some(({ manifestName }) => numberOf(manifestName) <= present);
  }

  /** Call this before the state of that manifest is put, or a prune removes what only earlier ones name. */
  async recordIntent(manifestName: string): Promise<void> {
    await writeIntent(this.dependencies.volume, this.dependencies.locationId, manifestName);
  }

  /**
   * Drops the notes from `before` on, once the mirror has `name` after it. An earlier note may be that of the real mirror,
   * while this is its empty mount point.
   */
  private async arrived({ epoch }: StateName, before: StateName): Promise<void> {
    const { volume, locationId } = this.dependencies;
    for (const { leaf, location, manifestName } of await this.notes())
      if (location === locationId && numberOf(manifestName) >= before.epoch && numberOf(manifestName) < epoch)
        await succeeded(volume.unlink(volume.control(`${NOTES}/${leaf}`)), ["ENOENT"]);
  }

  /** A note for another URL counts, too: the mirror may have been moved. */
  private async isOwn({ manifestName, epoch }: StateName): Promise<boolean> {
    const { name } = await this.dependencies.archive.manifests.current();
    if (name === manifestName) return true;
    // With a lower epoch, only `history/` has come back from a backup.
    return numberOf(name) > epoch && (await this.notes()).some((note) => note.manifestName === manifestName);
  }

  private async isBehind({ epoch }: StateName): Promise<boolean> {
    return epoch < numberOf((await this.dependencies.archive.manifests.current()).name);
  }

  /**
   * Whether this volume has shipped past that state, so that the mirror was put back. A copy keeps the note from which it
   * has diverged, and so never has only later ones. A state that a copy has shipped since is younger than these notes.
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
   * Whether `name`, which the volume does not know, is no state at all. An earlier one has to read: otherwise the
   * credentials may be unable to read the states of another volume.
   */
  private async isForeign(name: StateName, error: unknown, signal: AbortSignal): Promise<boolean> {
    const { reader } = this.dependencies;
    if (!isForeignObject(error)) return false;
    const earlier = (await reader.names(signal)).filter(({ key }) => key < name.key);
    return (await reader.firstOf(earlier, signal).catch(() => undefined)) !== undefined;
  }
}

export const locationIdOf = (url: string): string => hash("sha256", url).slice(0, 16);

/** Whether the volume has offered that state to a mirror, or a later one. */
export const hasIntent = async (volume: Volume, { epoch }: StateName): Promise<boolean> =>
  (await notesOn(volume)).some(({ manifestName }) => numberOf(manifestName) >= epoch);

/** Lets a store that was made again from its mirror go on behind the state `last`, under the volume's old id. */
export async function continueMirror(volume: Volume, url: string, last: StateName): Promise<void> {
  await writeIntent(volume, locationIdOf(url), last.manifestName);
  await new RebuildMark(volume).set();
}

async function writeIntent(volume: Volume, locationId: string, manifestName: string): Promise<void> {
  await orFromReserve(async () => {
    if (await succeeded(volume.makeDirectory(volume.control(NOTES)), ["EEXIST"]))
      await volume.syncDirectory(volume.control("."));
    const note = volume.control(`${NOTES}/offered.${locationId}.${manifestName}`);
    // Tools that tidy up delete empty files.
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
