import { hash } from "node:crypto";
import type { ListedPack } from "../../history/manifest/manifest.js";
import { isPackDamage } from "../../history/packs/failures.js";
import { isDelta, PackDamagedError, type PackedBody, type Piece } from "../../history/packs/pack.js";
import { changeIn } from "../../history/packs/packed-change.js";
import type { Archive } from "../../history/store/archive.js";
import { Layouts } from "../../history/store/layouts.js";
import { allOf, batchesOf, eachOf } from "../../model/async/each.js";
import { UNKNOWN_RIGHTS } from "../../model/attributes/directory-access.js";
import { metadataOf } from "../../model/attributes/file-metadata.js";
import { type Content, UNSTEADY } from "../../model/content.js";
import { storedHardLinkId } from "../../model/hard-link.js";
import type { FilePath } from "../../model/paths/path.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import type { Filler } from "../../volume/fill/filler.js";
import type { FillStep } from "../../volume/fill/job.js";
import type { Attributes } from "../../volume/volume.js";
import { stepAttributesOf } from "../../volume/xattr-writes.js";
import { PlannedDirectories } from "./directories.js";
import type { RebuildPlan } from "./plan.js";
import type { RebuildProgress, RebuildReport } from "./report.js";

/** The size of a "trip": one batch of files for a writer thread. A larger file is sent in parts of this size. */
const TRIP_BYTES = 2 * 1024 * 1024;
const TRIP_STEPS_MAX = 256;
const LOOKUPS_PARALLEL = 16;

interface PackedFile {
  readonly path: FilePath;
  readonly content: Content;
  readonly mtimeNs: bigint;
  readonly body: PackedBody;
}

/** The progress of writing the live files of one pack. */
interface Share {
  readonly pack: string;
  trips: number;
  unowned: number;
  hasLosses: boolean;
}

export interface WrittenTree {
  readonly files: number;
  readonly links: number;
  readonly directories: number;
  readonly sizeBytes: number;
  /** The number of directories that have no recorded rights. */
  readonly unrecorded: number;
  readonly unowned: number;
}

export interface LiveTreeParts {
  readonly archive: Archive;
  readonly filler: Filler;
  readonly report: RebuildReport;
  /** The packs whose live files an earlier run has written. The value counts the files whose owner could not be set. */
  readonly written: Readonly<Record<string, number>>;
  /** Called when all live files of `pack` are written. They are not fsynced yet. */
  onWritten(pack: string, unowned: number): void;
}

/**
 * Writes the live tree of a rebuilt volume. Directories come first, then the files, pack by pack in block order. Hard
 * and symbolic links follow, so that no file is written through a link. The permissions and times of directories come
 * last, so that other users cannot enter an unfinished tree.
 */
export class LiveTree {
  private readonly directories: PlannedDirectories;
  private readonly layouts: Layouts;
  private readonly links: FillStep[] = [];
  /** For each group of hard links: the first path, which gets the content. The other paths are linked to that path. */
  private readonly firstNames = new Map<string, FilePath>();
  private readonly furtherNames: (PackedFile & { readonly of: FilePath })[] = [];
  private readonly counts = { files: 0, sizeBytes: 0, unowned: 0 };
  private readonly progress: RebuildProgress;

  /** `plan` is consumed: each entry is removed from it once the entry's record is found in a pack. */
  constructor(
    private readonly parts: LiveTreeParts,
    private readonly plan: RebuildPlan,
  ) {
    const { archive, report } = parts;
    this.directories = new PlannedDirectories(plan);
    this.layouts = new Layouts(archive.packs, archive.manifests.known.manifest);
    let files = 0;
    let sizeBytes = 0;
    for (const entry of plan.entries.values())
      if (entry.type === "file") [files, sizeBytes] = [files + 1, sizeBytes + entry.sizeBytes];
    this.progress = report.begin("write", files, sizeBytes);
  }

  async write(): Promise<WrittenTree> {
    const { directories, links, parts } = this;
    const made = await this.inOrder(directories.paths.map((path) => ({ is: "directory", path })));
    await this.writeFiles();
    await this.linkFiles();
    const linked = await this.inOrder(links);
    for (const [path, { type, revision }] of this.plan.entries) {
      const what = type === "directory" ? "the rights of " : "";
      parts.report.lose(`${what}${JSON.stringify(path)}: the record of revision ${revision} is damaged or missing`);
    }
    await this.readDeletions();
    const { packs, manifests } = parts.archive;
    await this.inOrder(await directories.rightsSteps((await packs.volume.rights(""))!, manifests));
    const { unknown } = directories;
    for (const path of unknown) parts.report.say(`closed: ${JSON.stringify(path)} ${UNKNOWN_RIGHTS}`);
    return { ...this.counts, links: linked, directories: made, unrecorded: unknown.length };
  }

  /** Reads the rights of the directories in which the last change was a deletion. */
  private async readDeletions(): Promise<void> {
    const { directories, plan, parts } = this;
    await eachOf(directories.paths, LOOKUPS_PARALLEL, async (directory) => {
      const last = plan.deletions.get(directory);
      if (!last || !directories.mayLearnFrom(last.path, last.timeMs)) return;
      const record = await parts.archive.at(last.path, last.revision).catch(ignoreDamage);
      if (record) directories.noteParents(changeIn({ record }), record.timeMs);
    });
  }

  /** Runs the steps in order, in batches. Returns how many have succeeded. */
  private async inOrder(steps: readonly FillStep[]): Promise<number> {
    let done = 0;
    for await (const some of batchesOf(steps, TRIP_STEPS_MAX)) done += some.length - (await this.take(some)).size;
    return done;
  }

  /** Runs one batch of steps, and reports its problems. Returns the paths that could not be created. */
  private async take(steps: readonly FillStep[], share?: Share): Promise<Set<string>> {
    const { problems, unowned } = await this.parts.filler.run(steps);
    this.counts.unowned += unowned;
    if (share) share.unowned += unowned;
    for (const { path, lacks, why } of problems)
      this.lose(`${lacks === "attribute" ? "an attribute of " : ""}${JSON.stringify(path)}: ${why}`, share);
    return new Set(problems.flatMap(({ path, lacks }) => (lacks === "entry" ? path : [])));
  }

  private lose(text: string, share: Share | undefined): void {
    if (share) share.hasLosses = true;
    this.parts.report.lose(text);
  }

  private async writeFiles(): Promise<void> {
    // All workers share one generator. A worker that fails closes it, which stops the others.
    const trips = this.trips();
    const worker = async (): Promise<void> => {
      for await (const { share, files } of trips) {
        const [first] = files as [PackedFile];
        const done = await (isLarge(first) ? this.writeLarge(first, share) : this.writeSmall(files, share));
        this.count(done);
        this.progress.done += files.length;
        if (--share.trips === 0 && !share.hasLosses) this.parts.onWritten(share.pack, share.unowned);
      }
    };
    // Run two more workers than there are writer threads, so that the next batches are read while the threads write.
    await allOf(Array.from({ length: this.parts.filler.threads + 2 }, worker));
  }

  /** Creates the hard links. If a link cannot be created, the path is written as a separate copy. */
  private async linkFiles(): Promise<void> {
    const { filler, report } = this.parts;
    const share = { pack: "", trips: 0, unowned: 0, hasLosses: false };
    for await (const some of batchesOf(this.furtherNames, TRIP_STEPS_MAX)) {
      const { problems } = await filler.run(some.map(({ path, of }) => ({ is: "hard link", path, of })));
      for (const file of some) {
        const { why } = problems.find(({ path }) => path === file.path) ?? {};
        if (why)
          report.say(`copied: ${JSON.stringify(file.path)} was a hard link of ${JSON.stringify(file.of)}, and ${why}`);
        else this.progress.doneBytes += file.content.sizeBytes;
        this.count(
          !why ? [file] : await (isLarge(file) ? this.writeLarge(file, share) : this.writeSmall([file], share)),
        );
      }
      this.progress.done += some.length;
    }
  }

  private count(files: readonly PackedFile[]): void {
    this.counts.files += files.length;
    this.counts.sizeBytes += bytesOf(files);
  }

  private async *trips(): AsyncGenerator<{ share: Share; files: PackedFile[] }> {
    for (const pack of this.layouts.manifest.packs) {
      const files = await this.filesIn(pack);
      const unowned = this.parts.written[pack.name];
      if (unowned === undefined) {
        const trips = tripsOf(files);
        const share = { pack: pack.name, trips: trips.length, unowned: 0, hasLosses: false };
        for (const each of trips) yield { share, files: each };
        continue;
      }
      this.count(files);
      this.counts.unowned += unowned;
      this.progress.done += files.length;
      this.progress.doneBytes += bytesOf(files);
    }
  }

  /**
   * Returns the planned files of `pack`, and collects its links and directories. Entries whose records are damaged stay
   * in the plan, and are reported as lost at the end.
   */
  private async filesIn(pack: ListedPack): Promise<PackedFile[]> {
    const { entries } = this.plan;
    const files: PackedFile[] = [];
    if (entries.size === 0) return files;
    try {
      for await (const stored of this.parts.archive.packs.storedPaths(pack, { onDamage: () => undefined })) {
        const wanted = entries.get(stored.path);
        const found = wanted && stored.changeAt(wanted.revision);
        if (!found) continue;
        const change = changeIn(found);
        const { path, content, mtimeNs } = change;
        entries.delete(path);
        this.directories.noteParents(change, found.record.timeMs);
        if (!content) this.directories.note(change, found.record.timeMs);
        else if (!content.link) this.assign({ path, content, mtimeNs, body: found.body }, files);
        else
          this.links.push({
            is: "link",
            path,
            target: content.link,
            owner: content.owner,
            mtimeNs,
            systemXattrs: content.systemXattrs,
          });
      }
    } catch (error) {
      if (!isPackDamage(error)) throw error;
    }
    return files;
  }

  /** Adds `file` to `files`, or to `furtherNames` if it is a hard link to an earlier file. */
  private assign(file: PackedFile, files: PackedFile[]): void {
    const { path, content, mtimeNs } = file;
    if (content.isUnsteady) this.parts.report.say(`unsteady: ${JSON.stringify(path)} ${UNSTEADY}`);
    const id = storedHardLinkId(content, mtimeNs);
    const of = id && this.firstNames.get(id);
    if (of) this.furtherNames.push({ ...file, of });
    else files.push(file);
    if (id && !of) this.firstNames.set(id, path);
  }

  /** Writes a batch of small files, and returns those that were written successfully. */
  private async writeSmall(files: readonly PackedFile[], share: Share): Promise<PackedFile[]> {
    const sizeBytes = bytesOf(files);
    const arena = Buffer.allocUnsafeSlow(sizeBytes);
    const [steps, read]: [FillStep[], PackedFile[]] = [[], []];
    let end = 0;
    for (const file of files) {
      const bytes = arena.subarray(end, end + file.content.sizeBytes);
      end += bytes.length;
      try {
        await this.readInto(bytes, file);
        steps.push({ is: "file", path: file.path, offset: 0, bytes: [bytes], attributes: attributesOf(file) });
        read.push(file);
      } catch (error) {
        this.loseContent(file, error, share);
      }
    }
    const failed = await this.take(steps, share);
    this.progress.doneBytes += sizeBytes;
    return read.filter(({ path }) => !failed.has(path));
  }

  /**
   * Reads the content of `file` into `bytes`, and verifies its digest. This is cheaper for small files than the
   * streaming `Packs.read`.
   */
  private async readInto(bytes: Buffer, file: PackedFile): Promise<void> {
    const { packs } = this.parts.archive;
    const pieces = await this.piecesOf(file);
    let at = 0;
    if (pieces.some(({ object }) => object))
      for await (const part of packs.read(file.content, pieces)) at += Buffer.from(part).copy(bytes, at);
    else for (const piece of pieces) at += (await packs.contents.piece(piece, bytes.subarray(at))).length;
    if (at !== bytes.length || !hash("sha256", bytes, "buffer").equals(file.content.sha256))
      throw new PackDamagedError(pieces[0]?.pack.name ?? "", 0, "a content does not match its digest");
  }

  private async writeLarge(file: PackedFile, share: Share): Promise<PackedFile[]> {
    const { path, content } = file;
    let writing = Promise.resolve(new Set<string>());
    let [bytes, offset, end]: [Uint8Array[], number, number] = [[], 0, 0];
    try {
      for await (const part of this.parts.archive.packs.read(content, await this.piecesOf(file))) {
        bytes.push(part);
        end += part.length;
        if (end < content.sizeBytes && end - offset < TRIP_BYTES) continue;
        if ((await writing).size > 0) return [];
        const attributes = end === content.sizeBytes ? attributesOf(file) : undefined;
        writing = this.take([{ is: "file", path, offset, bytes, attributes }], share);
        // Avoid an unhandled rejection. The error is still thrown where `writing` is next awaited.
        writing.catch(() => undefined);
        this.progress.doneBytes += end - offset;
        [bytes, offset] = [[], end];
      }
    } catch (error) {
      await writing;
      this.loseContent(file, error, share);
      await this.take([{ is: "nothing", path }], share);
      return [];
    }
    return (await writing).size > 0 ? [] : [file];
  }

  private async piecesOf({ body }: PackedFile): Promise<readonly Piece[]> {
    const pieces = await this.layouts.piecesOf(body);
    if (pieces === "lost") throw new ContentLostError();
    return pieces;
  }

  private loseContent({ path }: PackedFile, error: unknown, share: Share): void {
    if (!(error instanceof ContentLostError) && !isPackDamage(error)) throw error;
    this.lose(`${JSON.stringify(path)}: ${error.message}`, share);
  }
}

class ContentLostError extends Error {
  constructor() {
    super("its content was damaged on the old volume already, or lies in a pack that is missing");
  }
}

const isLarge = ({ content }: PackedFile): boolean => content.sizeBytes > TRIP_BYTES;
const bytesOf = (files: readonly PackedFile[]): number =>
  files.reduce((sum, { content }) => sum + content.sizeBytes, 0);

/** Sorts files by pack block, and splits them into batches. A large file is a batch of its own. */
function tripsOf(files: readonly PackedFile[]): PackedFile[][] {
  const placed = files.map((file) => {
    // Sort by the block of the file's last chunk. The first chunk is more often deduplicated against another file, and
    // then lies far from the rest.
    const last = file.body === "lost" || isDelta(file.body) ? undefined : file.body.at(-1);
    return { file, block: last?.block ?? -1 };
  });
  placed.sort((left, right) => left.block - right.block || (left.file.path < right.file.path ? -1 : 1));
  const trips: PackedFile[][] = [];
  let sizeBytes = Number.POSITIVE_INFINITY;
  for (const { file } of placed) {
    sizeBytes += file.content.sizeBytes;
    if (sizeBytes > TRIP_BYTES || trips.at(-1)!.length === TRIP_STEPS_MAX) {
      trips.push([]);
      sizeBytes = file.content.sizeBytes;
    }
    trips.at(-1)!.push(file);
  }
  return trips;
}

const attributesOf = ({ content, mtimeNs }: PackedFile): Attributes =>
  stepAttributesOf({ ...metadataOf(content, content), mtimeNs });
