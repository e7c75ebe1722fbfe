import { ulid } from "ulid";
import { z } from "zod";
import { assertUnused } from "../../history/pairing.js";
import {
  checkFormat,
  createFormat,
  FORMAT_VERSION,
  formatLeft,
  HISTORY_ROOT,
  isUnfinished,
  parseFormat,
  REBUILDING,
  REBUILDING_IN_PLACE,
  wasServed,
  writeFormat,
} from "../../storage/protocol/format.js";
import { FOUND } from "../../storage/protocol/found.js";
import { replaceHistoryMark } from "../../storage/protocol/history-mark.js";
import { removeTree } from "../../storage/protocol/names.js";
import { makeDirectories, missingDirectories } from "../../storage/recovery/directories.js";
import { lockFile, makeTarget, namesInTarget } from "../../volume/fill/target.js";
import type { VolumeKind } from "../../volume/kind.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { PosixVolume } from "../../volume/posix.js";
import { CONTROL } from "../../volume/root.js";
import { openRoots } from "../../volume/store/history-directory.js";
import { inEachRoot, inHistory } from "../../volume/store/history-root.js";
import { closeToOthers } from "../../volume/store/store-copy.js";
import { codeOf, succeeded, type Volume } from "../../volume/volume.js";
import { setAside } from "./in-place.js";
import { RebuildRefusedError } from "./request.js";
import { assertMayTake, assertSameRoots, setHistoryAside } from "./second-root.js";

const DIRECTORY = "rebuild";
const NOTE = `${DIRECTORY}/note`;
/**
 * The state file of an in-place rebuild, which first moves the old store (the contents of `.safefile/`) aside. The file
 * holds an `OldStore`, and is renamed from CLEARING to CLEARED once the move is done.
 */
const CLEARING = `${DIRECTORY}/clearing`;
const CLEARED = `${DIRECTORY}/cleared`;

/** Where a rebuild in place moves the old store, and the lost changes that were found in it. */
const OldStore = z.object({ aside: z.string(), losses: z.array(z.string()), keepsHistory: z.boolean().optional() });

export interface Site {
  readonly directory: string;
  readonly volumeKind: "auto" | VolumeKind;
  readonly historyRoot?: string | undefined;
}

/** What an in-place rebuild needs in order to take over an existing directory. */
export interface InPlaceTakeover {
  readonly volumeId: string;
  /**
   * Describes the changes in the old store that the rebuild loses. Throws RebuildRefusedError if the old store must not
   * be replaced.
   */
  inspect(volume: Volume): Promise<string[]>;
}

const RebuildCheckpoint = z.object({
  /** The command-line options that select what is rebuilt. A resumed run must have the same options. */
  options: z.string(),
  /** The state (the version of the history being rebuilt) has all changes acknowledged before this time. */
  timeMs: z.number(),
  schedules: z.number(),
  /** Descriptions of the data losses found while the state was chosen and downloaded. */
  losses: z.array(z.string()),
  /** The packs whose live files are written and synced. The value counts the files whose owner could not be set. */
  written: z.record(z.string(), z.number()),
  /** Set if an in-place rebuild has found live files in the directory. It then writes no live files. */
  keepsFiles: z.boolean().optional(),
});
/**
 * The saved progress of a rebuild, in the file NOTE. It is first written after the history is downloaded, and before
 * any live file is created.
 */
export type RebuildCheckpoint = z.infer<typeof RebuildCheckpoint>;

const USE_ANOTHER = "Rebuild into an empty directory, or move this one aside. --in-place brings a lost store back.";

/**
 * Gives a rebuild exclusive use of its target directory. The directory passes through these states:
 *
 *     empty        or missing
 *       ↓          `open` locks `rebuild/lock`, and writes a `format` with the flag `rebuilding`
 *     rebuilding   replicas, `recover` and `repair` refuse it. After a kill, `open` resumes here
 *       ↓          `finish` syncs the file system, and drops the flag
 *     a volume     with a new id, so that it uses neither the Redis index nor the mirror of the old one
 *
 * `openInPlace` also accepts a non-empty directory, keeps the old id, and sets the flag `rebuilding-in-place`.
 */
export class RebuildDirectory implements AsyncDisposable {
  private drafts = 0;

  private constructor(
    readonly volume: Volume,
    private readonly lock: AsyncDisposable,
  ) {}

  /**
   * Whether a rebuild has begun in `directory`. Changes nothing. Throws RebuildRefusedError if it holds anything else.
   */
  static async hasBegun(directory: string, kind: "auto" | VolumeKind): Promise<boolean> {
    const names = (await namesInTarget(directory).catch(refuseDirectory)) ?? [];
    if (names.includes(CONTROL)) {
      const volume = await PosixVolume.open(directory, kind, () => undefined);
      try {
        if (await isRebuilding(volume)) return true;
      } finally {
        await volume.close();
      }
    }
    const other = names.find((name) => name !== CONTROL);
    if (other === undefined) return false;
    throw new RebuildRefusedError(`It is not empty: it holds ${JSON.stringify(other)}. ${USE_ANOTHER}`);
  }

  /** Whether a rebuild in place has begun in `directory`. Changes nothing. */
  static async hasBegunInPlace(directory: string, kind: "auto" | VolumeKind): Promise<boolean> {
    if (!(await namesInTarget(directory).catch(refuseDirectory))?.includes(CONTROL)) return false;
    const volume = await PosixVolume.open(directory, kind, () => undefined);
    return await isInPlace(volume).finally(() => volume.close());
  }

  /**
   * Opens and locks the directory for a new or resumed rebuild. Call `hasBegun` first, which rejects other contents.
   */
  static open(site: Site): Promise<RebuildDirectory> {
    return RebuildDirectory.take(site, async (volume, lock) => {
      if (volume.roots && !(await formatLeft(volume))) await assertUnused(volume.roots, true);
      else await assertSameRoots(volume);
      await createFormat(volume, [REBUILDING]);
      // `isRebuilding` is called for its error: it throws if a replica or another rebuild has turned the directory into
      // a volume meanwhile. The check is repeated under the lock.
      await isRebuilding(volume);
      await lock();
      await isRebuilding(volume);
    });
  }

  /**
   * Opens and locks the directory for an in-place rebuild. Without `takeover`, it only resumes an interrupted one. With
   * `keepsHistory`, the history root (the history on a second file system) is not moved aside.
   */
  static openInPlace(site: Site, takeover?: InPlaceTakeover, keepsHistory = false): Promise<RebuildDirectory> {
    return RebuildDirectory.take(site, async (volume, lock) => {
      await lock();
      if (!(await isInPlace(volume))) {
        if (!takeover) throw new RebuildRefusedError("Another rebuild has just ended there.");
        await assertMayTake(volume, takeover.volumeId);
        const old = { keepsHistory, aside: `${FOUND}/${ulid()}.store`, losses: await takeover.inspect(volume) };
        // Also remove `reserve`, which only sets disk space aside. The rebuild may need that space.
        for (const name of [NOTE, CLEARING, CLEARED, ...inEachRoot(volume, "reserve")]) await removeTree(volume, name);
        await volume.createWith(volume.control(CLEARING), JSON.stringify(old), true);
        await volume.syncAll();
        const features = [REBUILDING_IN_PLACE];
        if (volume.roots) {
          await replaceHistoryMark(volume.roots, { volumeId: takeover.volumeId });
          features.push(HISTORY_ROOT);
        }
        await writeFormat(volume, { volumeId: takeover.volumeId, version: FORMAT_VERSION, features });
      }
      const old = await readOldStore(volume, CLEARING);
      await assertSameRoots(volume);
      if (((old ?? (await readOldStore(volume, CLEARED)))?.keepsHistory ?? false) !== keepsHistory)
        throw new RebuildRefusedError(
          `A rebuild ${keepsHistory ? "with" : "without"} --from has begun there. Repeat that one.`,
        );
      if (!old) return;
      await setAside(volume.roots?.tree ?? volume, old.aside, ["format", DIRECTORY]);
      if (volume.roots && !keepsHistory) await setHistoryAside(volume.roots, old.aside);
      await volume.rename(volume.control(CLEARING), volume.control(CLEARED));
      await volume.syncDirectory(volume.control(DIRECTORY));
    });
  }

  /** Opens the directory. The callback `claim` must call `lock`, and write a `format` that replicas refuse. */
  private static async take(
    site: Site,
    claim: (volume: Volume, lock: () => Promise<void>) => Promise<void>,
  ): Promise<RebuildDirectory> {
    await makeTarget(site.directory).catch(refuseDirectory);
    // No handler for fsync failures is passed: the failing call also throws, which ends the rebuild.
    const volume = await openRoots({ ...site, volumeRoot: site.directory });
    let lock: AsyncDisposable | undefined;
    try {
      await claim(volume, async () => {
        await succeeded(volume.makeDirectory(volume.control(DIRECTORY)), ["EEXIST"]);
        lock = await lockFile(volume.control(`${DIRECTORY}/lock`));
        if (!lock) throw new RebuildRefusedError("Another rebuild is at work there. Wait for it, or end it.");
      });
      if (volume.roots) {
        await closeToOthers(volume.roots.history);
        await makeDirectories(volume.roots.history, [DIRECTORY]);
      }
      for (const directory of inEachRoot(volume, DIRECTORY))
        for (const name of (await volume.list(volume.control(directory))) ?? [])
          if (name.startsWith("draft.")) await removeTree(volume, `${directory}/${name}`);
      await makeDirectories(volume, await missingDirectories(volume));
      return new RebuildDirectory(volume, lock!);
    } catch (error) {
      await lock?.[Symbol.asyncDispose]();
      await volume.close();
      throw error;
    }
  }

  /** A temporary file name, on the file system of the history. */
  draft(): string {
    return inHistory(this.volume, this.draftInTree());
  }

  private draftInTree(): string {
    return `${DIRECTORY}/draft.${++this.drafts}`;
  }

  /** Reads where the old store was moved, and its lost changes. Undefined unless the rebuild is in place. */
  oldStore() {
    return readOldStore(this.volume, CLEARED);
  }

  async readNote(): Promise<RebuildCheckpoint | undefined> {
    const name = this.volume.control(NOTE);
    const stat = await this.volume.stat(name);
    return (
      stat &&
      RebuildCheckpoint.parse(JSON.parse(Buffer.from(await this.volume.readPiece(name, stat.sizeBytes, 0)).toString()))
    );
  }

  /** Saves the checkpoint. The caller must first sync all that `note` declares done. */
  async writeNote(note: RebuildCheckpoint): Promise<void> {
    const { volume } = this;
    const draft = volume.control(this.draftInTree());
    await volume.createWith(draft, JSON.stringify(note), true);
    await volume.rename(draft, volume.control(NOTE));
    for (const directory of [DIRECTORY, "."]) await volume.syncDirectory(volume.control(directory));
  }

  /** Makes the directory a servable volume. */
  async finish(): Promise<void> {
    const { volume } = this;
    await volume.syncAll();
    const format = await formatOf(volume);
    const features = format.features.filter((each) => each !== REBUILDING && each !== REBUILDING_IN_PLACE);
    await writeFormat(volume, { ...format, features });
  }

  /** Removes `rebuild/` if the rebuild has finished. If a kill prevents that, the leftovers are never read. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { volume } = this;
    // Close the lock file first: NFS would keep an open, unlinked file under a hidden name.
    await this.lock[Symbol.asyncDispose]();
    const format = await formatOf(volume).catch(() => undefined);
    if (format && !isUnfinished(format))
      for (const directory of inEachRoot(volume, DIRECTORY)) await removeTree(volume, directory).catch(() => undefined);
    await volume.close();
  }
}

const formatOf = async (volume: Volume) => parseFormat((await volume.readSmall(volume.control("format"))) ?? "");

async function readOldStore(volume: Volume, name: string) {
  const bytes = await readWhole(volume, volume.control(name));
  return bytes && OldStore.parse(JSON.parse(bytes.toString()));
}

/**
 * Whether an in-place rebuild has begun. Throws RebuildRefusedError for an unfinished rebuild that is not in place, and
 * FormatError for a newer version.
 */
async function isInPlace(volume: Volume): Promise<boolean> {
  const format = await formatLeft(volume);
  if (format?.features.includes(REBUILDING_IN_PLACE)) return true;
  if (format?.features.includes(REBUILDING))
    throw new RebuildRefusedError("A rebuild without --in-place has begun there. Repeat that one.");
  if (format) checkFormat(JSON.stringify(format));
  return false;
}

/** Whether a rebuild has begun. False for an unused `.safefile`. Throws RebuildRefusedError for an existing volume. */
async function isRebuilding(volume: Volume): Promise<boolean> {
  if (!(await wasServed(volume))) return false;
  const format = await formatOf(volume).catch(() => undefined);
  if (format?.features.includes(REBUILDING)) return true;
  if (format?.features.includes(REBUILDING_IN_PLACE))
    throw new RebuildRefusedError("A rebuild with --in-place has begun there. Repeat that one.");
  throw new RebuildRefusedError(
    `It holds a volume, which replicas may be serving. If only files are gone, \`safefile restore\` brings them back from its own history. ${USE_ANOTHER}`,
  );
}

const PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: "The directory above it does not exist. Create or mount that first.",
  ENOTDIR: "It is not a directory.",
  EACCES: "This user may not read or make it.",
  EROFS: "Its file system is read-only.",
};

function refuseDirectory(error: unknown): never {
  const problem = PROBLEMS[codeOf(error) ?? ""];
  throw problem ? new RebuildRefusedError(problem) : error;
}
