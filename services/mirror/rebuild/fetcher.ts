import { BlockKind } from "../../history/packs/block.js";
import { CONTENTS_DIRECTORY } from "../../history/packs/content-pack.js";
import { isPackDamage } from "../../history/packs/failures.js";
import { PACKS_DIRECTORY } from "../../history/packs/pack.js";
import { Packs } from "../../history/packs/packs.js";
import { eachOf } from "../../model/async/each.js";
import { ancestorsOf, baseNameOf, type FilePath } from "../../model/paths/path.js";
import { incarnationOfChain } from "../../monitoring/audit/segment.js";
import { removeTree } from "../../storage/protocol/names.js";
import { historyOf } from "../../volume/store/history-root.js";
import { succeeded } from "../../volume/volume.js";
import { MirrorDamagedError } from "../blocks.js";
import { ContentLists } from "../content-lists.js";
import { MirroredSchedules } from "../mirrored-schedules.js";
import { isForeignObject, type MirrorReader } from "../reader.js";
import { filesOf, isCatalogKey, type MirrorFile, type MirrorState } from "../state.js";
import { MirrorFileMissingError, MirrorFileUnreadableError } from "../stores/store.js";
import { markClosed } from "./first-manifest.js";
import { makeHeads } from "./new-heads.js";
import type { RebuildDirectory } from "./rebuild-directory.js";
import { many, type RebuildProgress, type RebuildReport, sizeText } from "./report.js";
import { RebuildRefusedError } from "./request.js";

/** The number of concurrent downloads. One connection to an object store is slow, while a few saturate a disk. */
const PARALLEL = 8;
const DAMAGED = "rebuild/damaged";
const markOf = (place: string): string => baseNameOf(place as FilePath);

/** A file that is damaged, missing or unreadable in the mirror. */
interface FetchFailure {
  readonly file: MirrorFile;
  readonly what: string;
}

/** Downloads mirror files into `.safefile/`. Each is fsynced before it is renamed to its final name. */
export class RebuildFetcher {
  constructor(
    private readonly reader: MirrorReader,
    private readonly workDir: RebuildDirectory,
    private readonly report: RebuildReport,
    private readonly allowIncomplete: boolean,
  ) {}

  /**
   * Downloads the files of `state` (a mirrored manifest) that the volume lacks. Reports and returns the data losses.
   */
  async state(state: MirrorState): Promise<string[]> {
    const { volume } = this.workDir;
    const shards = async (directory: string) => (await this.namesIn(directory)).filter((name) => !name.includes("."));
    const stored = filesOf({ ...state, scheduleParts: [] });
    const flaws = await this.fetchAll(stored, [PACKS_DIRECTORY, ...(await shards("objects"))]);
    // The packs say which content packs they refer to.
    using packs = new Packs(volume, { keys: this.reader.keys }, () => undefined);
    const { files, unknown } = await new ContentLists(this.reader, packs).of(state.manifest.packs);
    const more = await this.fetchAll(files, await shards(CONTENTS_DIRECTORY));
    // Assess the damage after all downloads: a damaged pack header is reconstructed from those of the other packs.
    const losses = await this.lossesOf([...flaws, ...more]);
    for (const { name } of unknown)
      losses.push(`the large contents of the pack ${name}, whose lists do not read. \`safefile verify\` names them`);
    for (const loss of losses) this.report.lose(loss);
    return losses;
  }

  /** Makes `directories` hold `files`, and nothing else. An earlier run may have fetched others for another state. */
  private async fetchAll(files: readonly MirrorFile[], directories: readonly string[]): Promise<FetchFailure[]> {
    const { volume } = this.workDir;
    // The directory DAMAGED has a marker for each pack that an earlier run kept despite damage (see `asItIs`). Remove
    // those packs, so that they are downloaded and checked again.
    const marked = new Set(await volume.list(volume.control(DAMAGED)));
    const places = new Set(files.flatMap(({ place }) => (marked.has(markOf(place)) ? [] : place)));
    for (const directory of directories)
      for (const name of await this.namesIn(directory))
        if (!places.has(name)) await volume.unlink(volume.control(name));
    if (files.length === 0) return [];
    const lacking: MirrorFile[] = [];
    for (const file of files) if (!(await volume.stat(volume.control(file.place)))) lacking.push(file);
    const sizeBytes = bytesOf(lacking);
    const freeBytes = (await historyOf(volume).space?.().capacity())?.freeBytes ?? Number.POSITIVE_INFINITY;
    if (freeBytes < sizeBytes)
      throw new RebuildRefusedError(
        `The history needs ${sizeText(sizeBytes)} more, and ${sizeText(freeBytes)} is free. Free some space, also for the live files.`,
      );
    const progress = this.report.begin("fetch", files.length, bytesOf(files));
    Object.assign(progress, { done: files.length - lacking.length, doneBytes: bytesOf(files) - sizeBytes });
    // Download the largest files first, so that no long download runs alone at the end.
    lacking.sort((left, right) => right.sizeBytes - left.sizeBytes);
    const flaws: FetchFailure[] = [];
    await eachOf(lacking, PARALLEL, (file) => this.file(file, progress, flaws));
    return flaws;
  }

  /**
   * Reports the failures that lose no data, and returns a description of the loss for each of the others.
   * `completeCatalog` does that for the tables of the catalog.
   */
  private async lossesOf(flaws: readonly FetchFailure[]): Promise<string[]> {
    const { volume } = this.workDir;
    const packs = new Packs(volume, { keys: this.reader.keys }, () => undefined);
    const tables = flaws.filter(({ file }) => isTable(file));
    const losses: string[] = [];
    for (const { file, what } of flaws.filter(({ file }) => !isTable(file) && !isCatalogKey(file.key))) {
      if (file.isObject || !(await hasAllRevisions(packs, file)))
        losses.push(`revisions: ${what}. \`safefile verify\` names them`);
      else this.report.say(`${what}, but all its revisions read. Run \`safefile verify\`, which writes it anew`);
    }
    if (tables.length === 0 || losses.length === 0) {
      for (const { what } of tables) this.report.say(`${what}. The packs have all that it has`);
      return losses;
    }
    await makeHeads(packs);
    const unnamed = "A file whose newest revision is lost may be missing without a line, or have an earlier content";
    return [...losses, ...tables.map(({ what }) => `the list of some live files: ${what}. ${unnamed}`)];
  }

  /** Writes the capture schedules of `state`. Reports and returns the losses. */
  async schedules(state: Pick<MirrorState, "schedules" | "scheduleParts">): Promise<string[]> {
    const losses: string[] = [];
    const files = new MirroredSchedules(this.reader, state, ({ count }, why) => {
      if (why instanceof MirrorFileUnreadableError && !isForeignObject(why) && !this.allowIncomplete) throw why;
      losses.push(`${many(count, "schedule")}: ${why.message}. \`safefile schedules\` lists the others`);
    });
    await this.replace("captures", files);
    for (const loss of losses) this.report.lose(loss);
    return losses;
  }

  /** Replaces the contents of `directory` in `.safefile/` by `files`, which are small text files. */
  async replace(
    directory: "captures" | "incidents",
    files: MirrorState["schedules"] | MirroredSchedules,
  ): Promise<void> {
    const { volume } = this.workDir;
    await removeTree(volume, directory);
    for await (const { place, text } of files) {
      await this.makeParents(place);
      await volume.createWith(volume.control(place), text, false);
    }
  }

  /**
   * Downloads the whole audit trail. Entries newer than the rebuilt state are included, because they show which changes
   * were lost, and who did what before the loss.
   */
  async auditTrail(): Promise<void> {
    const { volume } = this.workDir;
    const chains = new Set<string>();
    await removeTree(volume, "audit");
    const progress = this.report.begin("audit");
    const onSkipped = (place: string, why: Error): void => {
      if (why instanceof MirrorFileUnreadableError && !isForeignObject(why) && !this.allowIncomplete) throw why;
      this.report.lose(`the end of ${place}: ${why.message}`);
    };
    for await (const { place, bytes } of this.reader.auditSegments(onSkipped)) {
      chains.add(incarnationOfChain(place.split("/")[1]!));
      progress.doneBytes += bytes.length;
      await this.makeParents(place);
      await using handle = await volume.create(volume.control(place));
      await handle.write(bytes, 0);
    }
    await markClosed(volume, chains);
  }

  private async namesIn(directory: string): Promise<string[]> {
    const { volume } = this.workDir;
    return ((await volume.list(volume.control(directory))) ?? []).map((each) => `${directory}/${each}`);
  }

  private async file(file: MirrorFile, progress: RebuildProgress, flaws: FetchFailure[]): Promise<void> {
    const { workDir } = this;
    let countedBytes = 0;
    const onBytes = (sizeBytes: number): void => {
      countedBytes += sizeBytes;
      progress.doneBytes += sizeBytes;
    };
    try {
      await this.reader.fetch(file, workDir.volume, workDir.draft(), { onBytes });
    } catch (error) {
      const isDamaged = error instanceof MirrorDamagedError;
      const isAway = error instanceof MirrorFileMissingError || error instanceof MirrorFileUnreadableError;
      // Tolerate a damaged file, an unavailable head table, and with `allowIncomplete` any unavailable file. Otherwise
      // fail. The state was complete when it was chosen, so it has probably expired since, and the next run will choose
      // another.
      if (!isDamaged && !(isAway && (this.allowIncomplete || isTable(file)))) throw error;
      const what = "why" in error ? error.why : `${file.key} is ${isDamaged ? "damaged" : "missing"}`;
      flaws.push({ file, what: `${what} in the mirror` });
      if (isDamaged && !file.isObject) await this.asItIs(file);
    }
    progress.done += 1;
    progress.doneBytes += file.sizeBytes - countedBytes;
  }

  /**
   * Downloads a damaged pack without verification. Each block has its own digest, so the intact blocks are still
   * usable.
   */
  private async asItIs({ key, place }: MirrorFile): Promise<void> {
    const { volume } = this.workDir;
    const draft = volume.control(this.workDir.draft());
    {
      await using handle = await volume.create(draft);
      let position = 0;
      for await (const bytes of this.reader.store.get(key)) {
        await handle.write(bytes, position);
        position += bytes.length;
      }
      await handle.sync();
    }
    await succeeded(volume.makeDirectory(volume.control(DAMAGED)), ["EEXIST"]);
    await succeeded(volume.createWith(volume.control(`${DAMAGED}/${markOf(place)}`), "", true), ["EEXIST"]);
    await this.makeParents(place);
    await volume.rename(draft, volume.control(place));
  }

  private async makeParents(place: string): Promise<void> {
    const { volume } = this.workDir;
    for (const directory of ancestorsOf(place).reverse())
      await succeeded(volume.makeDirectory(volume.control(directory)), ["EEXIST"]);
  }
}

const isTable = ({ name }: MirrorFile): boolean => name.endsWith(".heads");

/**
 * Whether all revisions of a damaged pack are readable. That is possible because the pack has redundancy: a damaged
 * header, directory, trailer or block of revision records can be reconstructed (docs/internals/damage.md).
 */
async function hasAllRevisions(packs: Packs, file: MirrorFile): Promise<boolean> {
  try {
    const opened = await packs.file(file);
    for (const block of opened.blocksOf(BlockKind.revisions)) await opened.read(block);
    for (const block of opened.blocksOf(BlockKind.contents)) await opened.check(block);
    return true;
  } catch (error) {
    if (!isPackDamage(error)) throw error;
    return false;
  }
}

const bytesOf = (files: readonly MirrorFile[]): number => files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
