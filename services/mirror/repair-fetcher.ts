import path from "node:path";
import type { Fetched } from "../history/dependencies.js";
import type { ListedPack } from "../history/manifest/manifest.js";
import type { Packs } from "../history/packs/packs.js";
import type { OperationId } from "../model/operation.js";
import { orFromReserve } from "../volume/reserve/reserve-use.js";
import { inHistory } from "../volume/store/history-root.js";
import { isSound, looseObjectsOf } from "./files.js";
import { isUnusable, type MirrorReader } from "./reader.js";
import { fileOfObject, fileOfPack, type MirrorFile } from "./state.js";
import { MirrorStoreError } from "./stores/store.js";

/**
 * Restores damaged or missing files from the mirror. Each download is verified against the volume's own digests, so
 * there is no need to check that the mirror belongs to this volume.
 */
export class RepairFetcher {
  constructor(
    private readonly packs: Packs,
    private readonly reader: MirrorReader,
  ) {}

  /** The damaged or missing files of `pack`: the pack itself or, if that is intact, the object files it references. */
  async brokenOf(pack: ListedPack, signal?: AbortSignal): Promise<MirrorFile[]> {
    const { volume, keys } = this.packs;
    if (!(await isSound(volume, keys, fileOfPack(pack), signal))) return [fileOfPack(pack)];
    const broken: MirrorFile[] = [];
    for (const file of (await looseObjectsOf(this.packs.fresh(), pack)).map(fileOfObject))
      if (!(await isSound(volume, keys, file, signal))) broken.push(file);
    return broken;
  }

  /** Makes `pack` and its objects whole again, as far as the mirror has them. */
  async repair(pack: ListedPack, nextOperation: () => OperationId, signal?: AbortSignal): Promise<Fetched> {
    try {
      let broken = await this.brokenOf(pack, signal);
      if (broken.length === 0) return { result: "sound" };
      if (!broken[0]!.isObject) {
        if (!(await this.fetch(broken[0]!, nextOperation(), signal))) return { result: "absent" };
        broken = pack.looseBytes ? await this.brokenOf(pack, signal) : [];
      }
      let isWhole = true;
      for (const file of broken) if (!(await this.fetch(file, nextOperation(), signal))) isWhole = false;
      return { result: isWhole ? "fetched" : "absent" };
    } catch (error) {
      if (!(error instanceof MirrorStoreError)) throw error;
      return { result: "away", why: error.message };
    }
  }

  /** Replaces the file durably, by one rename. False if the mirror has no sound copy. Throws MirrorStoreError. */
  async fetch(file: MirrorFile, operation: OperationId, signal?: AbortSignal): Promise<boolean> {
    const { volume } = this.packs;
    try {
      // Download to a temporary file in `fenced/`, named after this replica's operation. If the replica dies during the
      // download, the cleanup of dead replicas finds the file there and removes it.
      await orFromReserve(() =>
        this.reader.fetch(file, volume, inHistory(volume, `fenced/${operation}.fetched`), { signal }),
      );
    } catch (error) {
      if (!isUnusable(error)) throw error;
      return false;
    }
    const directory = path.dirname(file.place);
    for (const each of [directory, path.dirname(directory)]) await volume.syncDirectory(volume.control(each));
    return true;
  }
}
