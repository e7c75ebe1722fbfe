import { numberOf } from "../history/manifest/manifests.js";
import { PackRefusedError } from "../history/packs/pack.js";
import { orFromReserve } from "../volume/spending.js";
import { succeeded } from "../volume/volume.js";
import { type MirrorDependencies, NOTES } from "./dependencies.js";
import { isUnusable } from "./reader.js";
import type { State, StateName } from "./state.js";

const NOTE = /^offered\.([0-9a-f]+)\.(.+)$/;
/** Another replica may ship a state, and drop the note of the one before, between a listing and a look at the notes. */
const LOOKS_MAX = 5;

/** The mirror holds a history that this volume does not continue. Nothing is written to it, or removed. */
export class MirrorRefusedError extends Error {
  constructor(url: string, what: string) {
    super(
      `The mirror ${url} holds ${what}, so it is left as it is. If that history is the one you want, rebuild a volume from it. Otherwise set a new mirrorUrl.`,
    );
    this.name = "MirrorRefusedError";
  }
}

export interface Newest {
  readonly name: StateName;
  /** Undefined if it does not read. */
  readonly state: State | undefined;
}

/**
 * Tells whether this volume continues the history in the mirror. Before a state is put, the volume durably notes the
 * name of its manifest. So a copy of the volume, or an older backup, knows no state that was shipped after it was made.
 */
export class Lineage {
  constructor(private readonly dependencies: MirrorDependencies) {}

  /** The newest state in the mirror; `known` if that is still so, for one short listing. Throws MirrorRefusedError. */
  async newest(known: Newest | undefined, signal: AbortSignal): Promise<Newest | undefined> {
    const { reader, store, sealer } = this.dependencies;
    let unknown: string | undefined;
    for (let look = 1; ; look++) {
      const [recent] = known ? await reader.names(signal, known.name.key.slice(0, -1)) : [];
      const [name] = recent ? [recent] : await reader.names(signal);
      if (!name) return undefined;
      if (name.key === known?.name.key) return known;
      const state = await reader.open(name, signal).catch((error: unknown) => {
        if (!isUnusable(error) && !(error instanceof PackRefusedError)) throw error;
        return undefined;
      });
      if (state && state.format.volumeId !== sealer.volumeId)
        throw new MirrorRefusedError(store.url, `the history of another volume, ${state.format.volumeId}`);
      if (await this.isOwn(name)) return { name, state };
      if (name.key === unknown || look === LOOKS_MAX) {
        const whose = state ? "a copy of this volume, or a later state of it" : "another volume, or a copy of this one";
        throw new MirrorRefusedError(store.url, `a state of ${new Date(name.timeMs).toISOString()} from ${whose}`);
      }
      unknown = name.key;
    }
  }

  /** Call this before the state of that manifest is put. */
  async offer(manifestName: string): Promise<void> {
    const { volume, locationId } = this.dependencies;
    await orFromReserve(async () => {
      if (await succeeded(volume.makeDirectory(volume.control(NOTES)), ["EEXIST"]))
        await volume.syncDirectory(volume.control("."));
      const note = volume.control(`${NOTES}/offered.${locationId}.${manifestName}`);
      // Tools that tidy up delete empty files.
      await succeeded(volume.createWith(note, "The mirror may have the manifest in this name.\n", true), ["EEXIST"]);
    });
    await volume.syncDirectory(volume.control(NOTES));
  }

  /**
   * Drops the notes from `before` on, once the mirror has `name` after it. An earlier note may be that of the real mirror,
   * while this is its empty mount point.
   */
  async arrived({ epoch }: StateName, before: StateName): Promise<void> {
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

  private async notes() {
    const { volume } = this.dependencies;
    return ((await volume.list(volume.control(NOTES))) ?? []).flatMap((leaf) => {
      const [, location, manifestName] = NOTE.exec(leaf) ?? [];
      return manifestName ? { leaf, location, manifestName } : [];
    });
  }
}
