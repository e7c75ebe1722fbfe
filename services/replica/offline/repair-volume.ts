import type { Config } from "../../config/config.js";
import { rebuildCommand } from "../../config/rebuild-command.js";
import { Manifests, numberOf } from "../../history/manifest/manifests.js";
import { PackRefusedError } from "../../history/packs/pack.js";
import { Packs } from "../../history/packs/packs.js";
import { assertNewTreeMayBegin, openPaired } from "../../history/pairing.js";
import { buildHeads } from "../../history/writers/build.js";
import { repairFormat } from "../../integrity/repair/format-file.js";
import { surveyManifests } from "../../integrity/repair/manifest-survey.js";
import type { PackChoiceOptions } from "../../integrity/repair/pack-choice.js";
import { repair } from "../../integrity/repair/repair.js";
import { RepairRefusedError, Report } from "../../integrity/repair/report.js";
import { healAll, salvageAll, surveyBlocks } from "../../integrity/repair/unreadable-files.js";
import { BadBlocks } from "../../integrity/salvage/bad-blocks.js";
import { zeroFilled } from "../../integrity/salvage/zero-filled.js";
import { noteDamageLeft } from "../../integrity/verify/bookmark.js";
import { hasOldLayout, isMigrated, markMigrating, migrateForRepair } from "../../migration/migration.js";
import { restoreDirectories } from "../../migration/old-directories.js";
import { DamagedStore } from "../../mirror/damaged-store.js";
import { rebuildAdvice } from "../../mirror/lost-volume.js";
import { MirrorReader } from "../../mirror/reader.js";
import { MirrorRepair } from "../../mirror/repair.js";
import type { MirrorState } from "../../mirror/state.js";
import { openMirrorStore } from "../../mirror/stores/open-store.js";
import { type MirrorStore, MirrorStoreError } from "../../mirror/stores/store.js";
import type { OperationId } from "../../model/operation.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { type Format, formatLeft, isUnfinished, wasServed } from "../../storage/protocol/format.js";
import { HISTORY_MARK, readHistoryMark, replaceHistoryMark } from "../../storage/protocol/history-mark.js";
import { makeDirectories, missingDirectories } from "../../storage/recovery/directories.js";
import { livingReplica, membersLeft } from "../../storage/recovery/living-replica.js";
import { LostBatons } from "../../storage/recovery/lost-batons.js";
import { RepairMark } from "../../storage/recovery/repair-mark.js";
import { hasControl } from "../../volume/is-volume.js";
import { Reserve } from "../../volume/reserve/reserve.js";
import { fromReserve } from "../../volume/reserve/reserve-use.js";
import { describeForeign } from "../../volume/store/foreign-names.js";
import { unless, type Volume } from "../../volume/volume.js";
import { readPackKeys } from "../pack-keys.js";
import { OfflineSession } from "./offline-session.js";

export interface RepairOptions extends PackChoiceOptions {
  readonly dryRun: boolean;
}

/**
 * Recreates the lost or damaged files of a volume's store, as far as the remaining ones allow. It needs neither Redis
 * nor a port, and may be killed and repeated. `print` gets each line of the report at once. Throws RepairRefusedError.
 */
export async function repairVolume(config: Config, options: RepairOptions, print: (line: string) => void) {
  const noVolume = () =>
    new RepairRefusedError(
      `it holds no volume. If it is a mount point, mount the volume first. A repair cannot bring back a .safefile that is gone, but a mirror can. ${rebuildAdvice(config)}`,
    );
  await assertNewTreeMayBegin(config);
  // Check this before opening the directory, because opening would create a new volume in it.
  if (!(await unless(["ENOENT", "ENOTDIR"], hasControl(config.volumeRoot)))) throw noVolume();
  const keys = await readPackKeys(config);
  const store = await openMirrorStore(config);
  // Pass no handler for failed fsyncs: the failing file call also throws, which ends the repair.
  const badBlocks = new BadBlocks(await openPaired(config, undefined, (volume) => zeroFilled(new BadBlocks(volume))));
  const view = zeroFilled(badBlocks);
  try {
    if (!(await wasServed(view))) throw noVolume();
    const members = await membersLeft(view);
    const other = await livingReplica(view, config.incarnationDeadMs);
    if (other) throw new RepairRefusedError(`${other} serves it. Stop all replicas first`);
    const report = new Report(options.dryRun, print);
    await surveyBlocks({ volume: view, badBlocks }, { ...options, hasMirror: store !== undefined }, report);
    const mirrored = store && (await consultMirror(view, config, new MirrorReader(store, keys), report));
    const foreign = await describeForeign(view);
    if (foreign) report.note(foreign);
    const { volume } = await Reserve.open(view, config);
    // Let the repair use the disk space that the service has preallocated for emergencies. Otherwise a volume that is
    // both full and damaged would be stuck: the repair needs space, and freeing space needs a working store (I20).
    await fromReserve(async () => {
      const format = await repairFormat(volume, report, mirrored);
      const { roots } = volume;
      if (roots && !(await readHistoryMark(roots)))
        await report.step(`write ${roots.historyPath}/${HISTORY_MARK}, which is damaged or missing`, () =>
          replaceHistoryMark(roots, { volumeId: format.volumeId }),
        );
      const makeMissing = async (): Promise<void> => {
        const missing = await missingDirectories(volume);
        if (missing.length > 0)
          await report.step(`make the missing directories ${missing.join(", ")}`, () =>
            makeDirectories(volume, missing),
          );
      };
      const work = {
        volume,
        badBlocks,
        config,
        format,
        options,
        report,
        store,
        mirrored,
        packs: new Packs(volume, { keys }),
      };
      const manifest = (await surveyManifests(volume)).current?.manifest;
      if (!isMigrated(format)) {
        const text = `begin the migration from format ${format.version}, after which earlier releases refuse the volume`;
        await report.step(text, () => markMigrating(volume, format));
      }
      if (options.dryRun) {
        if (await hasOldLayout(volume, format, manifest))
          throw new RepairRefusedError("a dry run cannot survey it before its migration. Repair a copy, or the volume");
        await makeMissing();
        return await runRepair(work, undefined);
      }
      await restoreDirectories(volume);
      await makeMissing();
      await repairAlone(work, members, (manifests) => migrateForRepair(volume, format, manifests, manifest));
    });
    return report;
  } finally {
    store?.close();
    await badBlocks.volume.close();
  }
}

interface Work {
  readonly volume: Volume;
  readonly badBlocks: BadBlocks;
  readonly config: Config;
  readonly format: Format;
  readonly options: RepairOptions;
  readonly report: Report;
  readonly packs: Packs;
  readonly store: MirrorStore | undefined;
  /** The newest state in the mirror (the second copy of the history). Its volume id is not yet checked against ours. */
  readonly mirrored: MirrorState | undefined;
}

/**
 * Runs the repair while a marker file keeps replicas from starting. `dead` are the replica runs (incarnations) that are
 * still registered on the volume, but known to have ended.
 */
async function repairAlone(
  work: Work,
  dead: readonly string[],
  migrate: (manifests: Manifests) => Promise<void>,
): Promise<void> {
  const { volume, config } = work;
  const mark = new RepairMark(volume);
  await OfflineSession.run(volume, config, async (session) => {
    const isFirst = await mark.begin();
    try {
      const late = (await membersLeft(volume)).filter((id) => id !== session.incarnation.id && !dead.includes(id));
      if (late.length > 0) throw new RepairRefusedError("a replica or another repair has just started. Stop it first");
      await migrate(new Manifests(volume, () => session.incarnation.nextOperation()));
      await runRepair(work, session);
      await volume.syncAll();
    } catch (error) {
      // After a failure, mark the repair as ended, so that replicas may start. That is safe, because no step leaves the
      // volume worse than it was. If the repair refused to run, remove the marker only if this run created it.
      // Otherwise the marker belongs to another, unfinished repair.
      const isRefused = error instanceof RepairRefusedError;
      await (isRefused ? isFirst && mark.withdraw() : mark.end().catch(() => undefined));
      throw error;
    }
    await mark.end();
  });
}

/** `session` is undefined in a dry run, which must write nothing. */
async function runRepair(work: Work, session: OfflineSession | undefined): Promise<void> {
  const { volume, config, options, report, packs } = work;
  const writing = (): OfflineSession => {
    if (!session) throw new Error("a dry run has tried to change the volume");
    return session;
  };
  const dependencies = {
    volume,
    packs,
    manifests: new Manifests(volume, () => writing().incarnation.nextOperation()),
    recordBytesMax: config.recordBytesMax,
    buildHeads: async (lost: readonly HeadEntry[]) => {
      const { incarnation } = writing();
      const { archive } = await writing().storage();
      await buildHeads(
        { volume, incarnation, archive, limits: { ...config, compactBytesPerSecond: 0 } },
        { acceptsLoss: true, lost },
      );
    },
    repairLostBatons: async () => {
      const { journals, batons, resolver } = await writing().storage();
      await new LostBatons(volume, journals, batons, resolver, writing().incarnation).repair();
    },
  };
  await healAll(work, config.recordBytesMax, report);
  await fetchFromMirror(work, () => writing().incarnation.nextOperation());
  await repair(dependencies, options, report);
  await salvageAll(work, () => writing().incarnation.nextOperation(), report);
  if (session && report.losses.length > 0) await noteDamageLeft({ volume, incarnation: session.incarnation });
}

async function fetchFromMirror(
  { volume, format, options, report, packs, store, mirrored }: Work,
  nextOperation: () => OperationId,
) {
  if (!store) return;
  const steps = { ...options, nextOperation, step: report.step.bind(report) };
  const mirror = new MirrorRepair(packs, new MirrorReader(store, packs.keys), steps);
  try {
    const { current } = await surveyManifests(volume);
    const own = mirrored?.format.volumeId === format.volumeId ? mirrored : undefined;
    if (current) await mirror.fetchFor(current.manifest);
    else if (own) await mirror.fetchNewest(own);
    if (own) await mirror.fetchSchedules(own);
  } catch (error) {
    throw isMirrorAway(error) ? refusalWithout(error) : error;
  }
  if (report.dryRun && mirror.files > 0) report.note("the lines below do not count on the files from the mirror");
}

/**
 * Returns the newest state in the mirror. Throws RepairRefusedError if a local repair would declare data lost that the
 * mirror may still have.
 */
async function consultMirror(volume: Volume, config: Config, reader: MirrorReader, report: Report) {
  const format = await unless(["EIO"], formatLeft(volume));
  const { current } = await surveyManifests(volume);
  if (format && isUnfinished(format)) return undefined;
  const state = await reader.newest().catch((error: unknown) => {
    if (!isMirrorAway(error)) throw error;
    if (!format || !current) throw refusalWithout(error);
    report.note(`the schedules were not compared with the mirror. ${error.message}`);
    return undefined;
  });
  if (!state) return undefined;
  const refusal = (what: string) =>
    new RepairRefusedError(
      `${what}, and its mirror has a state of ${new Date(state.timeMs).toISOString()}. ` +
        `Run ${rebuildCommand(config)}, or unset mirrorUrl to repair without the mirror`,
    );
  const isSameVolume = (format ?? state.format).volumeId === state.format.volumeId;
  if (current && isSameVolume && numberOf(current.name) < state.epoch) throw refusal("its store is an older copy");
  const remains = new DamagedStore(volume);
  if (format || !(await unless(["EIO"], remains.isWiped()))) return state;
  // The store looks wiped, so the usual advice is to rebuild it from the mirror. But a rebuild would lose any surviving
  // journal record that is newer than the mirror. If there is such a record, allow the repair instead.
  for await (const _record of remains.recordsSince(state.endMs)) return state;
  throw refusal("its store is deleted or overwritten");
}

const isMirrorAway = (error: unknown): error is Error =>
  error instanceof MirrorStoreError || error instanceof PackRefusedError;

function refusalWithout({ message }: Error): RepairRefusedError {
  const advice = "Repair again when the mirror can be read, or unset mirrorUrl to do without it";
  return new RepairRefusedError(`it has lost files that the mirror may have. ${message.replace(/\.$/, "")}. ${advice}`);
}
