/** Makes a volume anew from its mirror. docs/internals/rebuild.md has the steps, and what a kill leaves of each. */
import assert from "node:assert/strict";
import type { Manifest } from "../../history/manifest/manifest.js";
import { Manifests } from "../../history/manifest/manifests.js";
import type { PackKey } from "../../history/packs/keys.js";
import { Packs } from "../../history/packs/packs.js";
import { Archive } from "../../history/store/archive.js";
import { assertKeys } from "../../history/store/locked-packs.js";
import { isWithin } from "../../model/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { Filler } from "../../volume/fill/filler.js";
import type { VolumeKind } from "../../volume/kind.js";
import { PastBucket } from "../past-bucket.js";
import { MirrorReader } from "../reader.js";
import { openStore } from "../stores/open-store.js";
import { type MirrorSource, type MirrorStore, VersionsRefusedError } from "../stores/store.js";
import { noteOwnDifferences } from "./alarms.js";
import { type Choice, chooseState } from "./choice.js";
import { Fetching } from "./fetching.js";
import { firstManifest, installManifest } from "./first-manifest.js";
import { LiveTree, type Written } from "./live-tree.js";
import { hasEntryIn, type Plan, planOf, type Selection } from "./plan.js";
import { type RebuildReport, timeText } from "./report.js";
import {
  optionsOf,
  otherWayOf,
  RebuildRefusedError,
  type RebuildRequest,
  timeAskedFor,
  treeAskedFor,
} from "./request.js";
import { type Note, Workplace } from "./workplace.js";
import { WrittenPacks } from "./written-packs.js";

export interface RebuildSettings {
  readonly directory: string;
  readonly volumeKind: "auto" | VolumeKind;
  readonly keys: readonly PackKey[];
}

export interface Rebuilt extends Written, Selection, Pick<Plan, "behindHeads"> {
  /** The volume has all that was acknowledged before this time. */
  readonly timeMs: number;
  readonly manifest: Manifest;
  /** How many schedules of captures the state has. */
  readonly schedules: number;
}

/** It needs no Redis, and only reads the mirror. It may be killed and repeated. Throws RebuildRefusedError. */
export async function rebuild(settings: RebuildSettings, request: RebuildRequest, report: RebuildReport) {
  const store = await openStore(request.from).catch((error: unknown) => {
    throw error instanceof RangeError ? new RebuildRefusedError(`--from ${error.message}.`) : error;
  });
  try {
    const asOfMs = timeAskedFor(request, Date.now());
    const source = asOfMs === undefined ? store : await sourceAt(store, asOfMs, report);
    return await new Rebuild(settings, request, asOfMs, new MirrorReader(source, settings.keys), report).run();
  } finally {
    store.close();
  }
}

/** The versions of that time, if the store keeps any. */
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

class Rebuild {
  private readonly tree: Selection["tree"];

  constructor(
    private readonly settings: RebuildSettings,
    private readonly request: RebuildRequest,
    private readonly asOfMs: number | undefined,
    private readonly reader: MirrorReader,
    private readonly report: RebuildReport,
  ) {
    this.tree = treeAskedFor(request);
  }

  async run(): Promise<Rebuilt> {
    const { directory, volumeKind } = this.settings;
    // A wrong URL, key, time or snapshot leaves a new directory as it was.
    const choice = (await Workplace.hasBegun(directory, volumeKind)) ? undefined : await this.choose();
    await using workplace = await Workplace.open(directory, volumeKind);
    const fetching = new Fetching(this.reader, workplace, this.report, this.request.allowIncomplete === true);
    const note = await this.fetch(workplace, fetching, choice);
    const rebuilt = await this.write(workplace, note);
    await fetching.auditTrail();
    this.report.begin("flush");
    await workplace.finish(rebuilt.manifest);
    return rebuilt;
  }

  private async choose(): Promise<Choice> {
    const { snapshot, allowIncomplete = false } = this.request;
    const wanted = { asOfMs: this.asOfMs, snapshot, allowIncomplete, otherWay: otherWayOf(this.request) };
    const choice = await chooseState(this.reader, wanted, this.report);
    this.snapshotIn(choice.state.manifest);
    return choice;
  }

  private snapshotIn({ snapshots }: Manifest): Snapshot | undefined {
    const snapshot = snapshots?.find(({ name }) => name === this.request.snapshot);
    if (!snapshot || isWithin(this.tree, snapshot.path) || isWithin(snapshot.path, this.tree)) return snapshot;
    throw new RebuildRefusedError(
      `The snapshot ${snapshot.name} is of ${JSON.stringify(snapshot.path)}, and has nothing of ${JSON.stringify(this.tree)}.`,
    );
  }

  /** Brings the manifest and all files of a state to the volume. Until live files are written, that may be another state than before. */
  private async fetch(workplace: Workplace, fetching: Fetching, chosen: Choice | undefined): Promise<Note> {
    const { report } = this;
    const options = optionsOf(this.request);
    const before = await workplace.readNote();
    if (before) {
      this.assertSame(before, options);
      report.say(`Going on with the state of ${timeText(before.timeMs)}.`);
      for (const loss of before.losses) report.lose(loss);
      return before;
    }
    const { state, newestFloor, loss } = chosen ?? (await this.choose());
    report.say(`Rebuilding the state of ${timeText(state.timeMs)} from ${this.reader.store.url}.`);
    if (loss) report.lose(loss);
    const { volume } = workplace;
    await installManifest(volume, firstManifest(state.manifest, newestFloor));
    const losses = await fetching.state(state);
    // A capture would record all other trees as deleted.
    await fetching.replace("captures", this.tree === "" ? state.schedules : []);
    await fetching.replace("incidents", state.suspects ?? []);
    await volume.syncAll();
    const schedules = state.schedules.length;
    return { options, timeMs: state.timeMs, schedules, losses: loss ? [loss, ...losses] : losses, written: {} };
  }

  /** Live files of one state must not be mixed with those of another. */
  private assertSame({ options, timeMs }: Note, asked: string): void {
    if (options === asked) return;
    throw new RebuildRefusedError(
      `It holds live files of the state of ${timeText(timeMs)}, from a rebuild ${options ? `with ${options}` : "without --as-of, --snapshot and --path"}. Repeat that one, or empty the directory, with its .safefile.`,
    );
  }

  private async write(workplace: Workplace, note: Note): Promise<Rebuilt> {
    const { volume } = workplace;
    const { report, tree, settings } = this;
    const manifests = new Manifests(volume, () => assert.fail("reading changes no manifest"));
    const archive = new Archive(manifests, new Packs(volume, { keys: settings.keys }));
    const { manifest } = await manifests.current();
    await assertKeys(archive.packs, manifest);
    await using filler = await Filler.open(settings.directory, volume.kind);
    const selection = { tree, snapshot: this.snapshotIn(manifest) };
    const plan = await planOf(archive, selection, report);
    if (tree !== "" && !hasEntryIn(plan, tree))
      throw new RebuildRefusedError(
        `That state has nothing at ${JSON.stringify(tree)}. Run the command with other options: it keeps what it has fetched.`,
      );
    await workplace.writeNote(note);
    await noteOwnDifferences(archive, selection, plan);
    await using packs = new WrittenPacks(workplace, note);
    const parts = { archive, filler, report, written: note.written, onWritten: packs.add.bind(packs) };
    const written = await new LiveTree(parts, plan).write();
    return {
      ...written,
      ...selection,
      behindHeads: plan.behindHeads,
      timeMs: note.timeMs,
      schedules: note.schedules,
      manifest,
    };
  }
}
