/** The first phase of `safefile-server repair`: it fetches files from the mirror before anything is declared lost. */

import { copiesOfTable } from "../history/catalog/table-format.js";
import { encodeManifest, type ListedPack, type Manifest } from "../history/manifest/manifest.js";
import { BlockKind } from "../history/packs/block.js";
import { isPackDamage } from "../history/packs/failures.js";
import type { Packs } from "../history/packs/packs.js";
import { ScheduleFiles, treeOf } from "../jobs/schedule-files.js";
import type { OperationId } from "../model/operation.js";
import { FOUND, fetchedManifestName } from "../storage/protocol/found.js";
import { inHistory } from "../volume/store/history-root.js";
import { isUnreadable } from "../volume/unreadable.js";
import { succeeded } from "../volume/volume.js";
import { isSound } from "./files.js";
import { continueMirror } from "./lineage.js";
import { MirroredSchedules } from "./mirrored-schedules.js";
import { isUnusable, type MirrorReader } from "./reader.js";
import { RepairFetcher } from "./repair-fetcher.js";
import { fileOfPack, fileOfTable, type MirrorFile, type MirrorState } from "./state.js";

export interface RepairSteps {
  /** Prints `text`, then runs `act`. A dry run only prints. */
  step(text: string, act: () => Promise<unknown>): Promise<void>;
  nextOperation(): OperationId;
  readonly readsContents: boolean;
}

/** Fetches damaged or missing files as steps of a repair. Each method may throw MirrorStoreError. */
export class MirrorRepair {
  private readonly fetching: RepairFetcher;
  /** The number of files fetched so far. In a dry run, the number that would be fetched. */
  files = 0;

  constructor(
    private readonly packs: Packs,
    private readonly reader: MirrorReader,
    private readonly steps: RepairSteps,
  ) {
    this.fetching = new RepairFetcher(packs, reader);
  }

  /** Fetches the files of `manifest` that are damaged or missing. */
  async fetchFor({ packs, heads = [], catalog }: Manifest): Promise<void> {
    const { volume, keys } = this.packs;
    for (const pack of packs) {
      if (!this.steps.readsContents && (await this.hasRecords(pack))) continue;
      const [first, ...others] = await this.fetching.brokenOf(pack);
      // If the pack itself was broken, `brokenOf` could not list the files that it refers to. So
      // call `brokenOf` again after the pack is fetched.
      const isBack =
        first && (await this.fetch(first)) && first.name === pack.name && (pack.looseBytes || pack.contents);
      for (const file of isBack ? await this.fetching.brokenOf(pack) : others)
        if (file.name !== pack.name) await this.fetch(file);
    }
    for (const table of heads.map(fileOfPack)) if (!(await isSound(volume, keys, table))) await this.fetch(table);
    for (const table of catalog.tables) {
      const copies = copiesOfTable(table).map((place) => ({ ...fileOfTable(table), place }));
      const areSound = await Array.fromAsync(copies, (copy) => isSound(volume, keys, copy));
      if (!areSound.includes(true)) await this.fetch(fileOfTable(table));
    }
  }

  /**
   * Fetches the mirror's newest manifest (`state`) and its files, for a volume whose own manifest is lost. The later
   * phases of the repair decide which of the files to use.
   */
  async fetchNewest(state: MirrorState): Promise<void> {
    await this.keep(state);
    await this.fetchFor(state.manifest);
  }

  async fetchSchedules(state: MirrorState): Promise<void> {
    const files = new ScheduleFiles(this.packs.volume);
    for await (const file of new MirroredSchedules(this.reader, state)) {
      if ((await files.lostAmong([file], state.timeMs)).length === 0) continue;
      const text = `fetch the schedule of ${JSON.stringify(treeOf(file.text) || ".")} from the mirror`;
      await this.steps.step(text, () => files.putBack(file));
    }
  }

  /**
   * Saves the mirrored manifest in the quarantine directory `found/`. The repair reads the manifests there to recover
   * pins and snapshots.
   */
  private async keep(state: MirrorState): Promise<void> {
    const { manifestName, manifest } = state;
    const { volume } = this.packs;
    const name = inHistory(volume, fetchedManifestName(manifestName));
    if (await volume.stat(volume.control(name))) return;
    await this.steps.step(`fetch the manifest ${manifestName} from the mirror to ${FOUND}/`, async () => {
      await continueMirror(volume, this.reader.store.url, state);
      await succeeded(volume.makeDirectory(volume.control(inHistory(volume, FOUND))), ["EEXIST"]);
      const draft = volume.control(inHistory(volume, `fenced/${this.steps.nextOperation()}.fetched`));
      await volume.createWith(draft, encodeManifest(manifestName, manifest).toString(), true);
      await volume.rename(draft, volume.control(name));
    });
  }

  /**
   * Fetches one file as a step of the repair. Returns false if the mirror has no intact copy. The copy is verified
   * before the step is printed, so that even a dry run announces only fetches that can succeed.
   */
  private async fetch(file: MirrorFile): Promise<boolean> {
    try {
      for await (const _chunk of this.reader.read(file));
    } catch (error) {
      if (!isUnusable(error)) throw error;
      return false;
    }
    this.files += 1;
    const fetch = () => this.fetching.fetch(file, this.steps.nextOperation());
    await this.steps.step(`fetch ${file.place} from the mirror`, fetch);
    return true;
  }

  private async hasRecords(pack: ListedPack): Promise<boolean> {
    try {
      const file = await this.packs.fresh().file(pack);
      for (const block of file.blocks) if (block.kind !== BlockKind.contents) await file.check(block);
      return true;
    } catch (error) {
      // Returning true skips the fetch. Do so for errors other than damage, such as a missing encryption key, which a
      // fetch cannot solve. A later phase of the repair reports them.
      return !isPackDamage(error) && !isUnreadable(error);
    }
  }
}
