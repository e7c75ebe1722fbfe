/**
 * A volume can keep its history in a separate directory, the "history root", instead of in the `.safefile` directory of
 * the served tree. These read-only checks ensure that the tree and the history root belong together (I19).
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Config } from "../config/config.js";
import { rebuildCommand, treeRebuildCommand } from "../config/rebuild-command.js";
import { type IncarnationId, isIncarnationId } from "../model/operation.js";
import { shellWord } from "../model/paths/shown-name.js";
import { repairAdvice } from "../model/repair-advice.js";
import { beatMs } from "../storage/journal/members.js";
import {
  checkFormat,
  type Format,
  formatLeft,
  HISTORY_ROOT,
  isUnfinished,
  MOVING_HISTORY,
  wasServed,
} from "../storage/protocol/format.js";
import { HISTORY_MARK, isMarkOf, readHistoryMark } from "../storage/protocol/history-mark.js";
import { identityOf } from "../storage/protocol/incarnation.js";
import { membersLeft } from "../storage/recovery/living-replica.js";
import type { OnDurabilityError } from "../volume/handle.js";
import { hasControl } from "../volume/is-volume.js";
import { openHistoryRoot, openRoots } from "../volume/store/history-directory.js";
import { closeToOthers } from "../volume/store/store-copy.js";
import { HistoryRootError, type Roots, unless, type Volume } from "../volume/volume.js";
import { BATON, HISTORY } from "./manifest/manifests.js";
import { Witness } from "./manifest/witness.js";

type HistoryRoot = Pick<Roots, "history" | "historyPath">;

/**
 * The names that an unused history root may contain. They are hidden files, entries that the file system or a NAS
 * creates, and the directories that Safefile creates before it marks the root as its own.
 */
const OF_UNUSED = /^(\..*|lost\+found|@eaDir|fenced|objects|found)$/;
/**
 * For how many heartbeat intervals `assertNotShared` watches for another replica. It takes several, because a network
 * file system may show a heartbeat late.
 */
const BEATS = 3;

const namesIn = async (root: Volume, directory: string): Promise<string[]> =>
  (await root.list(root.control(directory))) ?? [];

/**
 * Opens the volume of the settings. Throws HistoryRootError unless its two roots match, or are both new. A repair
 * passes `repairView`, through which the checks then read.
 */
export async function openPaired(
  config: Config,
  onDurabilityError?: OnDurabilityError,
  repairView?: (volume: Volume) => Volume,
) {
  await assertNewTreeMayBegin(config);
  const volume = await openRoots(config, onDurabilityError);
  try {
    await new Pairing(repairView?.(volume) ?? volume, config, repairView !== undefined).assert();
    if (volume.roots && !(await wasServed(volume))) await closeToOthers(volume.roots.history);
    return volume;
  } catch (error) {
    await volume.close();
    throw error;
  }
}

/**
 * If the tree has no `.safefile`, throws unless the history root is unused too. This must run before the tree is
 * opened, because opening creates `.safefile`, even in an empty mount point whose volume is not mounted.
 */
export async function assertNewTreeMayBegin(config: Config): Promise<void> {
  const { volumeRoot, historyRoot } = config;
  const isNew = async () => !(await unless(["ENOENT", "ENOTDIR"], hasControl(volumeRoot)));
  if (historyRoot === undefined || !(await isNew())) return;
  const history = await openHistoryRoot(config, historyRoot);
  try {
    if ((await namesIn(history, ".")).includes(HISTORY)) throw treeLost(config, `${volumeRoot} holds no volume`);
    await assertUnused({ history, historyPath: historyRoot }, true);
  } catch (error) {
    // Another replica may have made the volume meanwhile.
    if (await isNew()) throw error;
  } finally {
    await history.close();
  }
}

/** Throws unless the history root is unused. `mayBeMarked` accepts the marker file of an interrupted creation. */
export async function assertUnused({ history, historyPath }: HistoryRoot, mayBeMarked = false): Promise<void> {
  const isAllowed = (name: string): boolean => OF_UNUSED.test(name) || (mayBeMarked && name === HISTORY_MARK);
  const other = (await namesIn(history, ".")).find((name) => !isAllowed(name));
  const used = other ?? ((await namesIn(history, "objects")).length > 0 ? "objects" : undefined);
  if (used === undefined) return;
  throw new HistoryRootError(
    `The history root ${historyPath} is not empty: it holds ${JSON.stringify(used)}. Name an empty directory.`,
  );
}

/**
 * Throws HistoryRootError if a replica uses this history root with another copy of the tree. Such a replica's heartbeat
 * advances in the history root, but not in this tree.
 */
export async function assertNotShared({ tree, history, historyPath }: Roots, heartbeatMs: number): Promise<void> {
  const inode = String((await tree.stat(tree.control(".")))?.inode);
  const probe = async (leaf: string) => {
    const [id, itsInode] = leaf.split(".") as [IncarnationId, string];
    const name = history.control(`fenced/${leaf}`);
    // Read the file only to refresh its cached attributes, so that the stat below is current on a network file system.
    await history.readSmall(name);
    const isKnown = (await identityOf(tree, id)) !== undefined;
    const isOwn = isKnown && itsInode === inode;
    return { leaf, isOwn, thereNs: (await history.stat(name))?.mtimeNs, hereMs: await beatMs(tree, id) };
  };
  const beats = (await namesIn(history, "fenced")).filter((name) => name.endsWith(".beat"));
  const suspects = (await Promise.all(beats.map(probe))).filter(
    ({ isOwn, thereNs }) => !isOwn && thereNs !== undefined,
  );
  if (suspects.length > 0) await sleep(BEATS * heartbeatMs);
  for (const first of suspects) {
    const { thereNs = first.thereNs, hereMs } = await probe(first.leaf);
    if (thereNs === first.thereNs || hereMs !== first.hereMs) continue;
    throw new HistoryRootError(
      `A replica serves another copy of this volume with the history root ${historyPath}. ` +
        "If a mount is missing, mount it. A copy of a volume needs its own copy of the history root.",
    );
  }
}

/**
 * Whether the tree is an outdated copy, made before its history was moved to the history root. Call it for a tree whose
 * format says that it has no history root. Each side's `Witness` has the number of the last manifest that it saw.
 */
export const isFromBeforeMove = async ({ tree, history }: Roots): Promise<boolean> =>
  (await new Witness(tree).epoch()) < (await new Witness(history).epoch());

const treeLost = (config: Config, what: string): HistoryRootError =>
  new HistoryRootError(
    `${what}, and its history is in ${config.historyRoot}. Nothing was changed. If a mount is missing, mount it. ` +
      `Otherwise stop all replicas, and run ${treeRebuildCommand(config)}.`,
  );

class Pairing {
  constructor(
    private readonly volume: Volume,
    private readonly config: Config,
    private readonly isRepair: boolean,
  ) {}

  async assert(): Promise<void> {
    const format = await this.format();
    try {
      await this.assertWith(format);
    } catch (error) {
      // Another replica may have made the volume meanwhile, or given it a new id.
      const now = await this.format();
      if (now?.volumeId === format?.volumeId) throw error;
      await this.assertWith(now);
    }
  }

  private format(): Promise<Format | undefined> {
    return this.isRepair ? unless(["EIO"], formatLeft(this.volume)) : formatLeft(this.volume);
  }

  private async assertWith(format: Format | undefined): Promise<void> {
    const { volume, config } = this;
    const { roots } = volume;
    // Skip the checks for a volume whose rebuild is unfinished. The caller refuses such a volume itself.
    if (format && isUnfinished(format)) return;
    if (format?.features.includes(MOVING_HISTORY)) checkFormat(JSON.stringify(format));
    const isOutside = format ? format.features.includes(HISTORY_ROOT) : await this.lastHadHistoryRoot();
    if (!roots) {
      if (!isOutside) return;
      throw new HistoryRootError(
        `The history of ${config.volumeRoot} lies outside its .safefile. Set historyRoot (--history) to its directory.`,
      );
    }
    if (isOutside === undefined) return await this.assertBothNew(roots);
    const mark = await readHistoryMark(roots);
    if (mark && format && !isMarkOf(mark, format.volumeId))
      throw new HistoryRootError(
        `${roots.historyPath} holds the history of another volume, ${mark.volumeId}, and ${config.volumeRoot} is ` +
          `${format.volumeId}. Correct historyRoot, or the mounts.`,
      );
    if (mark) await assertNotShared(roots, config.heartbeatMs);
    if (mark && (isOutside ? await new Witness(volume).isTreeOutdated() : await isFromBeforeMove(roots)))
      throw treeLost(config, `The .safefile of ${config.volumeRoot} is older than its history`);
    if (!isOutside) throw this.notMoved(roots);
    if (mark && format) return;
    if (!(await this.knowsWriterOf(roots)))
      throw mark ? treeLost(config, `The .safefile of ${config.volumeRoot} is damaged`) : this.historyLost(roots);
    if (mark || this.isRepair) return;
    const advice = repairAdvice(config.volumeRoot, roots.historyPath);
    throw new HistoryRootError(`${roots.historyPath}/${HISTORY_MARK} is damaged or missing. ${advice}`);
  }

  /**
   * Whether a tree whose `format` file is lost used a history root, judging by the files in which its replicas have
   * registered. Undefined if none of those is readable.
   */
  private async lastHadHistoryRoot(): Promise<boolean | undefined> {
    const tree = this.volume.roots?.tree ?? this.volume;
    if ((await namesIn(tree, HISTORY)).length > 0) return false;
    const ids = [...(await membersLeft(tree)), ...(await namesIn(tree, "closed"))].filter(isIncarnationId);
    for (const id of ids.sort().reverse()) {
      const identity = await unless(["EIO"], identityOf(tree, id));
      if (identity) return identity.hasHistoryRoot === true || this.volume.roots !== undefined;
    }
    return undefined;
  }

  private async assertBothNew(roots: Roots): Promise<void> {
    const { volume, config } = this;
    if (await readHistoryMark(roots)) {
      if (!(await wasServed(volume))) return;
      throw treeLost(config, `The files in ${config.volumeRoot}/.safefile are deleted or overwritten`);
    }
    if (await wasServed(volume)) throw this.historyLost(roots);
    await assertUnused(roots, true);
  }

  /**
   * Whether the history root belongs to this tree, judging by its manifest: the name of the manifest's pointer file has
   * the id of the replica that wrote it, and that replica must be registered in the tree.
   */
  private async knowsWriterOf({ tree, history }: Roots): Promise<boolean> {
    const known = new Set([...(await membersLeft(tree)), ...(await namesIn(tree, "closed"))]);
    return (await namesIn(history, HISTORY)).some((name) => name.startsWith(BATON) && known.has(name.split(".")[2]!));
  }

  private notMoved({ historyPath }: Roots): HistoryRootError {
    const { volumeRoot } = this.config;
    return new HistoryRootError(
      `${volumeRoot} has its history in .safefile. Unset historyRoot, or stop all replicas and run ` +
        `\`safefile-server move-history ${shellWord(volumeRoot)} --history ${shellWord(historyPath)}\`.`,
    );
  }

  private historyLost({ historyPath }: Roots): HistoryRootError {
    const command = rebuildCommand(this.config);
    const way = command
      ? `stop all replicas, and run ${command}`
      : "restore a backup of it. To begin a new history, empty that directory and move .safefile out of the volume";
    return new HistoryRootError(
      `${historyPath} holds no history of ${this.config.volumeRoot}. Nothing was changed. ` +
        `If a mount is missing, mount it. If the history is lost, ${way}.`,
    );
  }
}
