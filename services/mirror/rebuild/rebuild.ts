/**
 * Rebuilds a lost volume. The source is either a "state" (an uploaded manifest) in the mirror, or the history root (the
 * volume's history on a second file system). docs/internals/rebuild.md has the steps.
 */

import assert from "node:assert/strict";
import type { SnapshotCatalog } from "../../history/catalog/catalog.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { Manifests } from "../../history/manifest/manifests.js";
import type { PackKey } from "../../history/packs/keys.js";
import { Packs } from "../../history/packs/packs.js";
import { Archive } from "../../history/store/archive.js";
import { assertKeys } from "../../history/store/locked-packs.js";
import { isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { type OpenAlarm, openAlarmsIn } from "../../model/snapshot.js";
import { readVolumeId } from "../../storage/protocol/format.js";
import { RebuildMark } from "../../storage/recovery/rebuild-mark.js";
import { Filler } from "../../volume/fill/filler.js";
import { openHistoryRoot } from "../../volume/store/history-directory.js";
import { inEachRoot, shownName } from "../../volume/store/history-root.js";
import { MirroredSchedules } from "../mirrored-schedules.js";
import { PastBucket } from "../past-bucket.js";
import { MirrorReader } from "../reader.js";
import { openStore } from "../stores/open-store.js";
import { type MirrorSource, type MirrorStore, VersionsRefusedError } from "../stores/store.js";
import { noteOwnDifferences, writeAlarmDetails } from "./alarms.js";
import { chooseState, type StateChoice } from "./choice.js";
import { RebuildFetcher } from "./fetcher.js";
import { completeCatalog, firstManifest, installManifest } from "./first-manifest.js";
import { assertReplaceable, continueVolume, lostChangesOf, mirrorEndOf } from "./in-place.js";
import { continueHistory, idOfHistory, inspectTree } from "./kept-history.js";
import { LiveTree, type WrittenTree } from "./live-tree.js";
import { hasEntryIn, planRebuild, type RebuildPlan, type RebuildSelection } from "./plan.js";
import { type InPlaceTakeover, type RebuildCheckpoint, RebuildDirectory, type Site } from "./rebuild-directory.js";
import { type RebuildReport, timeText } from "./report.js";
import {
  optionsOf,
  otherWayOf,
  RebuildRefusedError,
  type RebuildRequest,
  timeAskedFor,
  treeAskedFor,
} from "./request.js";
import { giveRootRights } from "./root-directory.js";
import { WrittenPacks } from "./written-packs.js";

export interface RebuildSettings extends Site {
  readonly keys: readonly PackKey[];
  /** How long an in-place rebuild watches for heartbeats, to make sure that no replica is still running. */
  readonly incarnationDeadMs?: number;
}

const WATCH_MS = 10_000;
const NOTHING_WRITTEN: WrittenTree = { files: 0, links: 0, directories: 0, sizeBytes: 0, unrecorded: 0, unowned: 0 };

export interface RebuiltVolume extends WrittenTree, RebuildSelection, Pick<RebuildPlan, "behindHeads"> {
  /** The rebuilt volume has all changes that were acknowledged before this time. */
  readonly timeMs: number;
  readonly manifest: Manifest;
  readonly alarms: readonly OpenAlarm[];
  /** The number of restored capture schedules. Each makes the service scan a tree periodically for external changes. */
  readonly schedules: number;
  readonly inPlace: boolean;
  /** Whether the directory already had live files, which the rebuild has left untouched. */
  readonly keepsFiles: boolean;
  /** Set with `keepsFiles`: the time to pass to a restore in order to bring the live files to the rebuilt state. */
  readonly rebuiltMs?: number | undefined;
  /** The source was the history root. */
  readonly keepsHistory?: true;
}

/** Runs a rebuild. It needs no Redis, only reads the mirror, and resumes after a kill. Throws RebuildRefusedError. */
export async function rebuild(settings: RebuildSettings, request: RebuildRequest, report: RebuildReport) {
  if (request.inPlace && (request.snapshot !== undefined || request.path !== undefined))
    throw new RebuildRefusedError("--in-place takes neither --snapshot nor --path. Use `safefile restore` afterwards.");
  if (request.from === undefined) return await new FromHistoryRoot(settings, request, report).run();
  const store = await openStore(request.from).catch((error: unknown) => {
    throw error instanceof RangeError ? new RebuildRefusedError(`--from ${error.message}.`) : error;
  });
  try {
    const asOfMs = timeAskedFor(request, Date.now());
    const source = asOfMs === undefined ? store : await sourceAt(store, asOfMs, report);
    return await new FromMirror(
      settings,
      request,
      asOfMs,
      new MirrorReader(source, settings.keys),
      store,
      report,
    ).run();
  } finally {
    store.close();
  }
}

/** A view of the store as of `asOfMs` if it keeps object versions; otherwise the store itself. */
async function sourceAt(store: MirrorStore, asOfMs: number, report: RebuildReport): Promise<MirrorSource> {
  const past = await PastBucket.at(store, asOfMs).catch((error: unknown) => {
    if (!(error instanceof VersionsRefusedError)) throw error;
    report.say(
      `Reading only current objects, since versions cannot be listed: ${error.why.replace(/\.$/, "")}. A bucket that keeps them needs the rights s3:ListBucketVersions and s3:GetObjectVersion.`,
    );
  });
  if (!past) return store;
  report.say("Reading the versions that the bucket keeps, also of deleted and overwritten objects.");
  const { late } = past;
  if (late)
    report.say(
      `A state of ${timeText(late.name.timeMs)} is left out: the bucket got it only at ${timeText(late.storedMs)}.`,
    );
  return past;
}

/** The steps that do not depend on the source. */
class Rebuild {
  protected readonly tree: RebuildSelection["tree"];

  constructor(
    protected readonly settings: RebuildSettings,
    protected readonly request: RebuildRequest,
    protected readonly report: RebuildReport,
  ) {
    this.tree = treeAskedFor(request);
  }

  protected async tellOfOldStore(workDir: RebuildDirectory): Promise<void> {
    const { volume } = workDir;
    const old = await workDir.oldStore();
    for (const aside of old ? inEachRoot(volume, old.aside) : [])
      if (await volume.stat(volume.control(aside)))
        this.report.say(
          `What was left of the old store is in ${shownName(volume, aside)}. Delete it when all is back.`,
        );
    for (const loss of old?.losses ?? []) this.report.lose(loss);
  }

  protected fitting(snapshot: Snapshot | undefined): Snapshot | undefined {
    if (!snapshot || isWithin(this.tree, snapshot.path) || isWithin(snapshot.path, this.tree)) return snapshot;
    throw new RebuildRefusedError(
      `The snapshot ${snapshot.name} is of ${JSON.stringify(snapshot.path)}, and has nothing of ${JSON.stringify(this.tree)}.`,
    );
  }

  private async snapshotIn(catalog: SnapshotCatalog): Promise<Snapshot | undefined> {
    const { snapshot: name } = this.request;
    const snapshot = name === undefined ? undefined : await catalog.named(name);
    if (name === undefined || snapshot) return this.fitting(snapshot);
    throw new RebuildRefusedError(
      `The record of the snapshot ${name} is lost. Empty the directory, and choose another.`,
    );
  }

  protected async write(workDir: RebuildDirectory, note: RebuildCheckpoint): Promise<RebuiltVolume> {
    const { volume } = workDir;
    const { report, tree, settings } = this;
    const manifests = new Manifests(volume, () => assert.fail("reading changes no manifest"));
    const archive = new Archive(manifests, new Packs(volume, { keys: settings.keys }));
    const { manifest } = await manifests.current();
    await assertKeys(archive.packs, manifest);
    const catalog = manifests.catalogOf(manifest);
    const selection = { tree, snapshot: await this.snapshotIn(catalog) };
    const alarms = openAlarmsIn(await catalog.goodStates());
    const { timeMs, schedules, keepsFiles = false } = note;
    const facts = {
      ...selection,
      timeMs,
      schedules,
      manifest,
      alarms,
      keepsFiles,
      inPlace: this.request.inPlace === true,
    };
    // Existing live files are left alone: only the operator can tell newer work from damage.
    if (keepsFiles)
      return { ...NOTHING_WRITTEN, ...facts, behindHeads: 0, rebuiltMs: await new RebuildMark(volume).timeMs() };
    await using filler = await Filler.open(settings.directory, volume.kind);
    const plan = await planRebuild(archive, selection, report);
    if (tree !== "" && !hasEntryIn(plan, tree))
      throw new RebuildRefusedError(
        `That state has nothing at ${JSON.stringify(tree)}. Run the command with other options: it keeps what it has fetched.`,
      );
    await workDir.writeNote(note);
    await giveRootRights(volume, manifest, report);
    await noteOwnDifferences(archive, selection, plan);
    await using packs = new WrittenPacks(workDir, note);
    const parts = { archive, filler, report, written: note.written, onWritten: packs.add.bind(packs) };
    const written = await new LiveTree(parts, plan).write();
    return { ...written, ...facts, behindHeads: plan.behindHeads };
  }
}

class FromHistoryRoot extends Rebuild {
  async run(): Promise<RebuiltVolume> {
    const { settings, request, report } = this;
    const { directory, volumeKind, historyRoot, keys, incarnationDeadMs = WATCH_MS } = settings;
    if (historyRoot === undefined || !request.inPlace || request.asOf !== undefined)
      throw new RebuildRefusedError("Without --from, it needs --history and --in-place, and takes no --as-of.");
    const history = await openHistoryRoot({ volumeRoot: directory, volumeKind }, historyRoot);
    const volumeId = await idOfHistory(history, historyRoot).finally(() => history.close());
    const takeover: InPlaceTakeover = { volumeId, inspect: (volume) => inspectTree(volume, keys, incarnationDeadMs) };
    await using workDir = await RebuildDirectory.openInPlace(settings, takeover, true);
    const { volume } = workDir;
    report.say(`Rebuilding from the history in ${historyRoot}.`);
    await this.tellOfOldStore(workDir);
    const note = (await workDir.readNote()) ?? {
      ...(await continueHistory(volume, report)),
      options: "",
      losses: [],
      written: {},
      keepsFiles: (await volume.listLive("")).length > 0,
    };
    const rebuilt = await this.write(workDir, note);
    report.begin("flush");
    await workDir.finish();
    return { ...rebuilt, keepsHistory: true };
  }
}

class FromMirror extends Rebuild {
  constructor(
    settings: RebuildSettings,
    request: RebuildRequest,
    private readonly asOfMs: number | undefined,
    private readonly reader: MirrorReader,
    /** The mirror as it is now. In contrast, `reader` may show a versioned bucket as of an earlier time. */
    private readonly store: MirrorStore,
    report: RebuildReport,
  ) {
    super(settings, request, report);
  }

  async run(): Promise<RebuiltVolume> {
    const { choice, opened } = await this.claim();
    await using workDir = opened;
    await this.tellOfOldStore(workDir);
    const fetching = new RebuildFetcher(this.reader, workDir, this.report, this.request.allowIncomplete === true);
    const note = await this.fetch(workDir, fetching, choice);
    const rebuilt = await this.write(workDir, note);
    await fetching.auditTrail();
    this.report.begin("flush");
    await workDir.finish();
    return rebuilt;
  }

  /**
   * Chooses the state, then opens the directory. In this order, a wrong URL, key, time or snapshot fails before the
   * directory is changed.
   */
  private async claim(): Promise<{ choice: StateChoice | undefined; opened: RebuildDirectory }> {
    const { directory, volumeKind, incarnationDeadMs = WATCH_MS } = this.settings;
    const { inPlace } = this.request;
    const hasBegun = inPlace ? RebuildDirectory.hasBegunInPlace : RebuildDirectory.hasBegun;
    const choice = (await hasBegun(directory, volumeKind)) ? undefined : await this.choose();
    if (!inPlace) return { choice, opened: await RebuildDirectory.open(this.settings) };
    const takeover: InPlaceTakeover | undefined = choice && {
      volumeId: choice.state.format.volumeId,
      inspect: async (volume) => {
        await assertReplaceable(volume, choice.state, incarnationDeadMs);
        return await lostChangesOf(volume, choice.state);
      },
    };
    return { choice, opened: await RebuildDirectory.openInPlace(this.settings, takeover) };
  }

  private async choose(): Promise<StateChoice> {
    const { snapshot, allowIncomplete = false } = this.request;
    const wanted = { asOfMs: this.asOfMs, snapshot, allowIncomplete, otherWay: otherWayOf(this.request) };
    const choice = await chooseState(this.reader, wanted, this.report);
    this.fitting(choice.snapshot);
    return choice;
  }

  /**
   * Downloads the manifest and all files of a state. A resumed run may choose another state, unless it has already
   * begun to write live files.
   */
  private async fetch(
    workDir: RebuildDirectory,
    fetching: RebuildFetcher,
    chosen: StateChoice | undefined,
  ): Promise<RebuildCheckpoint> {
    const { report } = this;
    const options = optionsOf(this.request);
    const before = await workDir.readNote();
    if (before) {
      this.assertSame(before, options);
      report.say(`Going on with the state of ${timeText(before.timeMs)}.`);
      for (const loss of before.losses) report.lose(loss);
      return before;
    }
    const { state, newestFloor, loss } = chosen ?? (await this.choose());
    report.say(`Rebuilding the state of ${timeText(state.timeMs)} from ${this.reader.store.url}.`);
    if (loss) report.lose(loss);
    const { volume } = workDir;
    const end = this.request.inPlace
      ? await mirrorEndOf(new MirrorReader(this.store, this.reader.keys), state)
      : undefined;
    if (end && (await readVolumeId(volume)) !== state.format.volumeId)
      throw new RebuildRefusedError("The rebuild has begun with the mirror of another volume. Repeat that one.");
    // Continue from the mirror's newest manifest generation, even if an older state is rebuilt. The mirror's garbage
    // collection assumes that generations never decrease.
    const { generation, epochFloor = 0 } = (end?.newest ?? state).manifest;
    const first = firstManifest(state.manifest, Math.max(newestFloor, epochFloor));
    await installManifest(volume, { ...first, generation: Math.max(generation, first.generation) }, end?.last.epoch);
    const losses = [...(await fetching.state(state)), ...(await completeCatalog(volume, report))];
    // With `--path`, restore no capture schedules. Only that one tree gets live files, so a scheduled scan of any other
    // tree would record all its files as deleted.
    losses.push(...(await fetching.schedules(this.tree === "" ? state : { schedules: [] })));
    await fetching.replace("incidents", state.suspects ?? []);
    await writeAlarmDetails(volume, state);
    if (end) await continueVolume(volume, end);
    await volume.syncAll();
    const keepsFiles = end && (await volume.listLive("")).length > 0;
    const schedules = new MirroredSchedules(this.reader, state).count;
    return {
      options,
      timeMs: state.timeMs,
      schedules,
      losses: loss ? [loss, ...losses] : losses,
      written: {},
      keepsFiles,
    };
  }

  /** Refuses to resume with different options, because that would mix the live files of two states. */
  private assertSame({ options, timeMs }: RebuildCheckpoint, asked: string): void {
    if (options === asked) return;
    throw new RebuildRefusedError(
      `It holds live files of the state of ${timeText(timeMs)}, from a rebuild ${options ? `with ${options}` : "without --as-of, --snapshot and --path"}. Repeat that one, or empty the directory, with its .safefile.`,
    );
  }
}
