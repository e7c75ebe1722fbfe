import type { Config } from "../../config/config.js";
import { HISTORY } from "../../history/manifest/manifests.js";
import { Witness } from "../../history/manifest/witness.js";
import { assertNotShared, assertUnused } from "../../history/pairing.js";
import { PACKED_TIME } from "../../mirror/packed-time.js";
import { sizeText } from "../../mirror/rebuild/report.js";
import { beatMs } from "../../storage/journal/members.js";
import {
  checkFormat,
  type Format,
  HISTORY_ROOT,
  MOVING_HISTORY,
  parseFormat,
  writeFormat,
} from "../../storage/protocol/format.js";
import { FOUND, makeFound } from "../../storage/protocol/found.js";
import { createHistoryMark, HISTORY_MARK, isMarkOf, readHistoryMark } from "../../storage/protocol/history-mark.js";
import { livingReplica, membersLeft } from "../../storage/recovery/living-replica.js";
import { lockFile } from "../../volume/fill/target.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { HISTORY_NAMES } from "../../volume/store/history-root.js";
import { bytesBelow, closeToOthers, removeAll, StoreCopy } from "../../volume/store/store-copy.js";
import { HistoryRootError, type Roots, succeeded, type Volume } from "../../volume/volume.js";
import { readPackKeys } from "../pack-keys.js";
import { assertServable } from "../wiring/storage.js";
import { VolumeMigration } from "./volume-migration.js";

const LOCK = "move.lock";
/**
 * The directory `found/` holds quarantined files. This matches those that were once part of the history. They move with
 * the history, because a repair looks for them on the same file system as the packs.
 */
const FOUND_OF_HISTORY = /^([0-9A-Z]{26}\.)?(history|objects)\./;

/**
 * Moves the history between `.safefile` and a *history root*, a directory on a second file system. Two flags
 * in the file `.safefile/format` (left column) say which copy is authoritative (right column):
 *
 *     neither                         `.safefile`; replicas serve
 *        ↕
 *     moving-history                  `.safefile`; the history root is being filled, or emptied
 *        ↕                            the commit point, once the copy is durable
 *     moving-history, history-root    the history root; `.safefile` is being emptied, or filled
 *        ↕
 *     history-root                    the history root; replicas serve
 *
 * A run moves down through these states, or with `isBack` up, from any of them. So it can continue or undo a move that
 * was killed.
 */
export class HistoryMove {
  readonly copy = new StoreCopy();
  private readonly roots: Roots;
  private readonly source: Volume;
  private readonly target: Volume;

  constructor(
    private readonly volume: Volume,
    private readonly config: Config,
    private readonly isBack: boolean,
  ) {
    this.roots = volume.roots!;
    this.source = isBack ? this.roots.history : this.roots.tree;
    this.target = isBack ? this.roots.tree : this.roots.history;
  }

  /** Returns false if the history was already at the destination. Throws HistoryRootError. */
  async run(): Promise<boolean> {
    const { tree } = this.roots;
    await orFromReserve(() => succeeded(tree.createWith(tree.control(LOCK), "", false), ["EEXIST"]));
    // The lock file is never removed: otherwise two processes could lock different files of this name.
    await using lock = await lockFile(tree.control(LOCK));
    if (!lock) throw new HistoryRootError("Another move is at work. Wait for it, or end it.");
    const { volumeId, features } = await this.format();
    const isMoving = features.includes(MOVING_HISTORY);
    const isOutside = features.includes(HISTORY_ROOT);
    const hasArrived = isOutside !== this.isBack;
    const isMarked = isMarkOf(await readHistoryMark(this.roots), volumeId);
    if (isOutside && !isMarked)
      throw new HistoryRootError(
        `${this.roots.historyPath} does not hold the history of this volume. Mount it, or correct --history.`,
      );
    if (hasArrived && !isMoving) return false;
    if (!isOutside && !(isMoving && isMarked)) await assertUnused(this.roots);
    if (!hasArrived) await this.copyAndCommit(volumeId, isMoving);
    await this.emptySource();
    if (!this.isBack) await new Witness(this.volume).note(await new Witness(tree).epoch());
    await this.setFlag(MOVING_HISTORY, false);
    return true;
  }

  private async copyAndCommit(volumeId: string, isMoving: boolean): Promise<void> {
    const { source, target, roots } = this;
    if (!isMoving) await new VolumeMigration(this.isBack ? this.volume : source, this.config).run();
    const beats = await this.heartbeats();
    const other = await livingReplica(roots.tree, this.config.incarnationDeadMs);
    if (other) throw new HistoryRootError(`A replica (${other}) serves it. Stop all replicas first.`);
    if (!isMoving) await this.assertMovable();
    await this.setFlag(MOVING_HISTORY, true);
    if (!this.isBack) {
      await closeToOthers(target);
      await createHistoryMark(roots, volumeId);
    }
    await makeFound(target);
    for (const name of await this.names()) await this.copy.run(source.control(name), target.control(name));
    for (const name of [FOUND, "."]) await target.syncDirectory(target.control(name));
    // Make sure that no replica ran during the copy. A starting replica registers first, and then rereads `format`. So
    // it has either seen `moving-history` and refused to start, or its registration shows in `heartbeats()`.
    if ((await this.heartbeats()) !== beats)
      throw new HistoryRootError("A replica has run meanwhile. Stop it, and run the same command again.");
    await this.setFlag(HISTORY_ROOT, !this.isBack);
  }

  private async assertMovable(): Promise<void> {
    const { source, target, isBack, config } = this;
    const present = isBack ? this.volume : source;
    await assertServable(present, { keys: await readPackKeys(config) });
    if (isBack) await assertNotShared(this.roots, config.heartbeatMs);
    if (await target.stat(target.control(HISTORY)))
      throw new HistoryRootError("Its .safefile has a directory history, which does not count. Move that away first.");
    let sizeBytes = 0;
    for (const name of await this.names()) sizeBytes += await bytesBelow(source.control(name));
    const { freeBytes } = await target.space!().capacity();
    if (sizeBytes > freeBytes)
      throw new HistoryRootError(
        `The history needs ${sizeText(sizeBytes)}, and ${sizeText(freeBytes)} is free there. Free some space.`,
      );
  }

  private async emptySource(): Promise<void> {
    const { source, roots } = this;
    // Make the commit durable before deleting the old copy. An earlier run may have been killed after it renamed
    // `format`, but before the fsync.
    await roots.tree.syncDirectory(roots.tree.control("."));
    const top = (await source.list(source.control("."))) ?? [];
    const rest = this.isBack
      ? [FOUND, PACKED_TIME, "fenced", "reserve", ...top.filter((name) => name.startsWith("witness."))]
      : ["reserve/large.0", "reserve/large.0.written"];
    for (const name of [...(await this.names()), ...rest]) await removeAll(source.control(name));
    await source.syncAll();
    if (!this.isBack) return;
    // Remove the history root's marker file last. If this run is killed, the next run needs that marker to finish the
    // cleanup.
    await removeAll(source.control(HISTORY_MARK));
    await source.syncDirectory(source.control("."));
  }

  private async names(): Promise<string[]> {
    const found = (await this.source.list(this.source.control(FOUND))) ?? [];
    const moving = found.filter((name) => this.isBack || FOUND_OF_HISTORY.test(name));
    return [...HISTORY_NAMES, ...moving.map((name) => `${FOUND}/${name}`)];
  }

  /** A text that changes when any replica starts, runs or ends. */
  private async heartbeats(): Promise<string> {
    const { tree } = this.roots;
    const beats = [String((await tree.list(tree.control("closed")))?.length)];
    for (const id of (await membersLeft(tree)).sort()) beats.push(`${id} ${await beatMs(tree, id)}`);
    return beats.join();
  }

  private async format(): Promise<Format> {
    const { tree } = this.roots;
    const format = parseFormat((await tree.readSmall(tree.control("format"))) ?? "");
    checkFormat(JSON.stringify({ ...format, features: format.features.filter((each) => each !== MOVING_HISTORY) }));
    return format;
  }

  private async setFlag(flag: string, isSet: boolean): Promise<void> {
    const format = await this.format();
    const features = [...format.features.filter((each) => each !== flag), ...(isSet ? [flag] : [])];
    // If the disk is full, use the space that the service has preallocated for emergencies. A full disk is the usual
    // reason to move the history, so this write must succeed there.
    await orFromReserve(() => writeFormat(this.roots.tree, { ...format, features }));
  }
}
