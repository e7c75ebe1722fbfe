/** Gives the volume a current manifest again: the last one if it survives, or a new one built from the other files. */

import { keepObjects } from "../../history/compaction/quarantine.js";
import { EMPTY, type Manifest, packsOf } from "../../history/manifest/manifest.js";
import { batonOfManifest, HISTORY, MANIFESTS, type Manifests, numberOf } from "../../history/manifest/manifests.js";
import { PACKS_DIRECTORY } from "../../history/packs/pack.js";
import { fetchedManifestName } from "../../mirror/repair.js";
import { type OperationId, partsOf } from "../../model/operation.js";
import { formatAllows, hasColdPaths } from "../../old-formats/capabilities.js";
import { ownerOf } from "../../storage/objects/store.js";
import { EXACT_TREES, type Format, PATH_ORDER } from "../../storage/protocol/format.js";
import { keepFound } from "../../storage/protocol/found.js";
import { formatKnownTo } from "../../storage/protocol/incarnation.js";
import { makeDirectories } from "../../storage/recovery/directories.js";
import { shownName, withinRoot } from "../../volume/history-root.js";
import { renameOnce } from "../../volume/repeats.js";
import type { Volume } from "../../volume/volume.js";
import { batonLayouts } from "./baton-survey.js";
import { listed } from "./files.js";
import type { JournalSurvey } from "./journal-survey.js";
import { lostClaims } from "./lost-claims.js";
import type { ManifestSurvey, SoundManifest } from "./manifest-survey.js";
import { marksOf } from "./marks.js";
import type { PackChoice } from "./pack-choice.js";
import { counted, type Report } from "./report.js";
import type { TableSurvey } from "./table-survey.js";

export interface Findings {
  readonly format: Format;
  readonly manifests: ManifestSurvey;
  readonly packs: PackChoice;
  readonly journals: JournalSurvey;
  readonly tables: TableSurvey;
}

export class ManifestRepair {
  private constructor(
    private readonly volume: Volume,
    private readonly findings: Findings,
    /** The manifest after the repair, except for its `epochFloor`; undefined if the volume has never had one. */
    readonly manifest: Manifest | undefined,
    /** Whether policies, pins and the floor of epochs may have changed since the newest manifest that is left. */
    readonly isLost: boolean,
    /** Large transactions of which it is not known whether they have committed. */
    private readonly undecided: readonly OperationId[] = [],
  ) {}

  static async plan(volume: Volume, findings: Findings): Promise<ManifestRepair> {
    const { current } = findings.manifests;
    const { adopted, locked } = findings.packs;
    if (current && adopted.length + locked.length === 0)
      return new ManifestRepair(volume, findings, current.manifest, false);
    if (!current && !(await hadManifest(volume, findings)))
      return new ManifestRepair(volume, findings, undefined, false);
    const isLost = !current || adopted.some(({ name }) => numberOf(name) >= current.manifest.generation);
    const manifest = await rebuilt(volume, findings, isLost);
    if (current) return new ManifestRepair(volume, findings, manifest, isLost);
    const { committed, undecided } = await lostClaims(volume, manifest.packs, manifest.claims);
    const claims = committed.length > 0 ? committed : undefined;
    return new ManifestRepair(volume, findings, { ...manifest, claims }, isLost, undecided);
  }

  /** Whether the manifest is a new one. */
  get isRebuilt(): boolean {
    return this.manifest !== this.findings.manifests.current?.manifest;
  }

  /** `epochFloor` is for a new manifest of format 3. */
  async run(manifests: Manifests, epochFloor: number, report: Report): Promise<void> {
    const { volume, manifest, findings } = this;
    if (!manifest) return;
    this.reportLosses(report);
    for (const { name, file } of findings.packs.returning)
      await report.step(`bring the pack ${name} back from ${shownName(this.volume, file)}`, async () => {
        await makeDirectories(volume, [HISTORY, PACKS_DIRECTORY]);
        await keepFound(volume, `${PACKS_DIRECTORY}/${name}`);
        await renameOnce(volume, volume.control(file), volume.control(`${PACKS_DIRECTORY}/${name}`));
        await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
      });
    if (!this.isRebuilt)
      return await this.repairCurrent(findings.manifests.current as SoundManifest, manifests, report);
    const { spare, locked, forgotten } = findings.packs;
    // Move unlisted packs away before installing the manifest, after which garbage collection could delete them.
    for (const { name, file } of spare) {
      const isForgotten = forgotten.some((each) => each.name === name);
      const why = isForgotten ? ": it has deleted paths that were being forgotten or purged. Delete it there" : "";
      await report.step(`move ${shownName(this.volume, file)} to found/${why}`, () => keepFound(volume, file));
    }
    await this.keepLoose(manifest, report);
    await report.step(`write a new manifest, with ${counted(manifest.packs.length, "pack")}`, async () => {
      await makeDirectories(volume, [HISTORY, MANIFESTS, PACKS_DIRECTORY]);
      const older = (await listed(volume, MANIFESTS)).map((name) => `${MANIFESTS}/${name}`);
      await manifests.install(findings.manifests.epoch, {
        ...manifest,
        ...(manifest.epochFloor === 0 && { epochFloor }),
      });
      for (const file of [...findings.manifests.batons.map(batonOfManifest), ...older]) await keepFound(volume, file);
    });
    for (const { file } of locked)
      await report.step(`move ${shownName(this.volume, file)} to found/`, () => keepFound(volume, file));
  }

  /**
   * Saves the object files of lost packs in `found/`. Once no manifest lists a pack, they would be garbage-collected.
   */
  private async keepLoose({ packs }: Manifest, report: Report): Promise<void> {
    const { current, sound } = this.findings.manifests;
    const older = (current ?? sound[0])?.manifest ?? EMPTY;
    const dropped = older.packs.filter(
      ({ name, looseBytes }) => looseBytes && packs.every((each) => each.name !== name),
    );
    if (dropped.length === 0) return;
    await report.step(`keep the objects of ${counted(dropped.length, "lost pack")} in found/`, () =>
      keepObjects(this.volume, (operation) => packsOf({ ...older, packs: dropped }, operation).length > 0),
    );
  }

  private async repairCurrent({ name, files }: SoundManifest, manifests: Manifests, report: Report): Promise<void> {
    const { volume } = this;
    const { batons } = this.findings.manifests;
    if (batons.join() !== name)
      await report.step(`point the history to the manifest ${name}`, async () => {
        if (!batons.includes(name)) await manifests.giveBaton(name);
        for (const other of batons) if (other !== name) await keepFound(volume, batonOfManifest(other));
      });
    if (files.filter((file) => file.startsWith(MANIFESTS)).length < 2)
      await report.step("write the manifest again, one of whose copies is damaged or missing", () => manifests.check());
  }

  private reportLosses(report: Report): void {
    const { manifests, packs } = this.findings;
    const locked = new Set(packs.locked.map(({ name }) => name));
    for (const name of locked) report.lose(`all revisions in the pack ${name}, whose key is given up`);
    const rest = packs.adopted.length > 0 ? ", but for those that other packs bring back" : "";
    for (const { name, changes } of packs.missing)
      if (!locked.has(name)) report.lose(`the missing pack ${name} with ${counted(changes, "change")}${rest}`);
    for (const { file } of packs.conflicting)
      report.lose(
        `the revisions that only ${shownName(this.volume, file)} has: it overlaps a pack that counts, and stays for a person`,
      );
    for (const { name } of packs.unread) report.lose(`the revisions that only the damaged pack ${name} had, if any`);
    const kept = this.isRebuilt && mayLackPaths(manifests, packs, this.isLost) ? (this.manifest?.snapshots ?? []) : [];
    if (kept.length > 0)
      report.lose(
        `the proof that ${counted(kept.length, "snapshot")} lack no path. They stay, and their trees count as not captured`,
      );
    if (!this.isLost) return;
    for (const operation of this.undecided)
      report.lose(
        `the outcome of the large transaction ${operation}, which was not acknowledged. The history has it and the files do not: \`safefile restore --as-of-operation ${operation}\` completes it`,
      );
    // Other losses, or no pack at all, suggest that more than the manifest is gone.
    if (report.losses.length > 0 || packs.survey.listed.length === 0)
      report.lose(
        "any pack that is missing, too. Nothing names its revisions, and a file that only it had begins anew",
      );
    const older = manifests.current ?? manifests.sound[0];
    const since = older ? ` that were set after the manifest ${older.name}` : "";
    report.lose(
      `the policies, pins and snapshots${since}. The volume keeps every revision until you set a policy again`,
    );
    for (const policy of older?.manifest.policies ?? [])
      report.lose(`a policy of that manifest, which may be out of date and does not apply: ${JSON.stringify(policy)}`);
  }
}

/** A volume of format 3 gets its first manifest before its first journal, and one of format 2 at some later time. */
async function hadManifest(volume: Volume, { format, manifests, packs }: Findings): Promise<boolean> {
  if (manifests.epoch > 0 || packs.adopted.length > 0 || (await listed(volume, ".")).includes(HISTORY)) return true;
  return (
    formatAllows(format, "manifestFirst") &&
    [...(await listed(volume, "journal")), ...(await listed(volume, "closed"))].length > 0
  );
}

async function rebuilt(volume: Volume, { format, manifests, packs, journals, tables }: Findings, isLost: boolean) {
  const {
    heads,
    paused: _paused,
    instant: _instant,
    ...older
  } = (manifests.current ?? manifests.sound[0])?.manifest ?? EMPTY;
  const layouts = await batonLayouts(volume);
  // If only old-format batons exist, the upgrade may be unfinished. Leave the old format, so that it runs again.
  const isCold = hasColdPaths(older) || (format.version >= 3 && (layouts.has(3) || !layouts.has(2)));
  const marks = marksOf(packs.survey, journals, older.journals, await incarnationsWithObjects(volume));
  const sharing: string[] = [];
  for (const incarnation of journals.journals.keys())
    if (!marks[incarnation]?.isOver && (await formatKnownTo(volume, incarnation)) < 2) sharing.push(incarnation);
  const forgotten = packs.forgotten.map(({ name }) => name);
  const manifest: Manifest = {
    ...older,
    ...(isCold && { format: 3, epochFloor: 0 }),
    ...(isCold && format.features.includes(EXACT_TREES) && { exactTrees: true }),
    ...(isCold && format.features.includes(PATH_ORDER) && { pathOrder: true }),
    generation: Math.max(manifests.generation, ...packs.survey.listed.map(({ name }) => numberOf(name))) + 1,
    packs: packs.survey.listed,
    // Keep only complete head tables: a missing head would fork its path's history. Without tables, readers use packs.
    ...(!isLost && packs.locked.length === 0 && tables.isComplete && heads && { heads }),
    // List the packs of purged or forgotten paths, or the next repair would bring them back from `found/`.
    ...(forgotten.length > 0 && { forgottenPacks: [...new Set([...(older.forgottenPacks ?? []), ...forgotten])] }),
    // Snapshots and captures no longer prove that a path was absent. Otherwise a restore could delete the live file of
    // a path whose history is lost.
    ...(mayLackPaths(manifests, packs, isLost) && {
      snapshots: older.snapshots?.map((each) => ({ ...each, uncaptured: [each.path] })),
      captures: undefined,
    }),
    journals: marks,
    sharing,
    // An older policy may remove what a later one kept (I19). An older pin or hold only keeps more.
    policies: isLost ? [] : older.policies,
  };
  return manifest;
}

function mayLackPaths({ sound: [newest] }: ManifestSurvey, packs: PackChoice, isLost: boolean): boolean {
  if (packs.missing.length + packs.locked.length + packs.unread.length > 0) return true;
  const namesOf = (all: Manifest["packs"]): string => `${all.map(({ name }) => name).sort()}`;
  // With exactly the packs of the mirror's state, its snapshots are as complete as after a rebuild.
  const isMirrored = newest?.files.map(withinRoot).includes(fetchedManifestName(newest.name));
  return isLost && !(newest && isMirrored && namesOf(newest.manifest.packs) === namesOf(packs.survey.listed));
}

async function incarnationsWithObjects(volume: Volume): Promise<Set<string>> {
  const found = new Set<string>();
  for (const shard of await listed(volume, "objects"))
    for (const object of await listed(volume, `objects/${shard}`)) {
      const operation = ownerOf(object)?.operation;
      if (operation) found.add(partsOf(operation).incarnation);
    }
  return found;
}
