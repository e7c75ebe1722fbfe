/**
 * Gives the volume a current manifest again: the last one if it survives, or a new one built from the other files. A
 * repair does not delete the files that it rejects. It moves them to the quarantine directory `found/`.
 */

import { keepObjects } from "../../history/compaction/quarantine.js";
import { EMPTY, type Manifest, packsOf } from "../../history/manifest/manifest.js";
import { batonOfManifest, HISTORY, MANIFESTS, type Manifests, numberOf } from "../../history/manifest/manifests.js";
import { sharingAmong } from "../../history/manifest/sharing.js";
import { PACKS_DIRECTORY } from "../../history/packs/pack.js";
import { allContentPacks } from "../../history/store/content-packs.js";
import { type OperationId, partsOf } from "../../model/operation.js";
import { ownerOf } from "../../storage/objects/store.js";
import { fetchedManifestName, keepFound } from "../../storage/protocol/found.js";
import { makeDirectories } from "../../storage/recovery/directories.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { shownName, withinRoot } from "../../volume/store/history-root.js";
import type { Volume } from "../../volume/volume.js";
import { CatalogRepair } from "./catalog-repair.js";
import { listed } from "./files.js";
import type { JournalSurvey } from "./journal-survey.js";
import { lostClaims } from "./lost-claims.js";
import type { ManifestSurvey, SoundManifest } from "./manifest-survey.js";
import { marksOf } from "./marks.js";
import type { PackChoice } from "./pack-choice.js";
import { counted, type Report } from "./report.js";
import type { TableSurvey } from "./table-survey.js";

export interface Findings {
  readonly manifests: ManifestSurvey;
  readonly packs: PackChoice;
  readonly journals: JournalSurvey;
  readonly tables: TableSurvey;
}

export class ManifestRepair {
  private constructor(
    private readonly volume: Volume,
    private readonly findings: Findings,
    /** The manifest after the repair; undefined if the volume has never had one. `run` sets its `epochFloor`. */
    readonly manifest: Manifest | undefined,
    /**
     * Whether the last committed manifest is lost. Settings such as retention policies can then only come from an older
     * manifest, and may be outdated.
     */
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

  /** Whether `manifest` was built by this repair, rather than found on the volume. */
  get isRebuilt(): boolean {
    return this.manifest !== this.findings.manifests.current?.manifest;
  }

  /**
   * If the history of some paths may be lost, a path's absence from a snapshot or capture proves nothing. Their trees
   * must then count as uncaptured, or a restore would delete the live files of those paths.
   */
  private get mayLackPaths(): boolean {
    return this.isRebuilt && mayLackPaths(this.findings.manifests, this.findings.packs, this.isLost);
  }

  /**
   * Carries out the plan. `epochFloor`, the lower bound for future fencing tokens, is stored in a rebuilt manifest.
   */
  async run(manifests: Manifests, epochFloor: number, report: Report): Promise<void> {
    const { volume, manifest, findings } = this;
    if (!manifest) return;
    const catalogRepair = await CatalogRepair.plan(volume, manifests, manifest.catalog, this.mayLackPaths);
    this.reportLosses(catalogRepair, report);
    for (const { name, file } of findings.packs.returning)
      await report.step(`bring the pack ${name} back from ${shownName(this.volume, file)}`, async () => {
        await makeDirectories(volume, [HISTORY, PACKS_DIRECTORY]);
        await keepFound(volume, `${PACKS_DIRECTORY}/${name}`);
        await renameOnce(volume, volume.control(file), volume.control(`${PACKS_DIRECTORY}/${name}`));
        await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
      });
    if (!this.isRebuilt) {
      await this.repairCurrent(findings.manifests.current as SoundManifest, manifests, report);
      return await catalogRepair.run(false, report);
    }
    const { spare, locked, forgotten } = findings.packs;
    // Quarantine the packs that the new manifest does not list. This must come first: once the manifest is installed,
    // garbage collection could delete them.
    for (const { name, file } of spare) {
      const isForgotten = forgotten.some((each) => each.name === name);
      const why = isForgotten ? ": it has deleted paths that were being forgotten or purged. Delete it there" : "";
      await report.step(`move ${shownName(this.volume, file)} to found/${why}`, () => keepFound(volume, file));
    }
    await this.keepLoose(manifest, report);
    await catalogRepair.keepUnlisted(this.isLost, report);
    await report.step(`write a new manifest, with ${counted(manifest.packs.length, "pack")}`, async () => {
      await makeDirectories(volume, [HISTORY, MANIFESTS, PACKS_DIRECTORY]);
      const older = (await listed(volume, MANIFESTS)).map((name) => `${MANIFESTS}/${name}`);
      await manifests.install(findings.manifests.epoch, {
        ...manifest,
        epochFloor,
        catalog: catalogRepair.catalog,
      });
      for (const file of [...findings.manifests.batons.map(batonOfManifest), ...older]) await keepFound(volume, file);
    });
    await catalogRepair.run(true, report);
    for (const { file } of locked)
      await report.step(`move ${shownName(this.volume, file)} to found/`, () => keepFound(volume, file));
  }

  /**
   * Saves in `found/` the separate content files (objects) that lost packs referenced. Once the manifest no longer
   * lists such a pack, garbage collection would delete its objects.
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

  private reportLosses(catalogRepair: CatalogRepair, report: Report): void {
    const { manifests, packs } = this.findings;
    const locked = new Set(packs.locked.map(({ name }) => name));
    for (const name of locked) report.lose(`all revisions in the pack ${name}, whose key is given up`);
    const rest = packs.adopted.length > 0 ? ", but for those that other packs bring back" : "";
    for (const { name, changes } of packs.missing)
      if (!locked.has(name)) report.lose(`the missing pack ${name} with ${counted(changes, "change")}${rest}`);
    for (const { file } of packs.conflicting)
      report.lose(
        `the revisions that only ${shownName(this.volume, file)} has: it overlaps a pack that counts, and stays for a person. If a rewrite has replaced it, \`safefile verify\` takes them from there`,
      );
    for (const { name } of packs.unread) report.lose(`the revisions that only the damaged pack ${name} had, if any`);
    catalogRepair.reportLosses(report);
    const kept = this.mayLackPaths ? catalogRepair.catalog.totals.snapshots : 0;
    if (kept > 0)
      report.lose(
        `the proof that ${counted(kept, "snapshot")} lack no path. They stay, and their trees count as not captured`,
      );
    if (!this.isLost) return;
    for (const operation of this.undecided)
      report.lose(
        `the outcome of the large transaction ${operation}, which was not acknowledged. The history has it and the files do not: \`safefile restore --as-of-operation ${operation}\` completes it`,
      );
    // Without the manifest, a missing pack cannot be detected. Warn of that if there are signs of wider damage: other
    // losses, or no pack at all.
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

/** Whether the volume has ever had a manifest. The first one is written before the first journal. */
async function hadManifest(volume: Volume, { manifests, packs }: Findings): Promise<boolean> {
  if (manifests.epoch > 0 || packs.adopted.length > 0 || (await listed(volume, ".")).includes(HISTORY)) return true;
  return [...(await listed(volume, "journal")), ...(await listed(volume, "closed"))].length > 0;
}

async function rebuilt(volume: Volume, { manifests, packs, journals, tables }: Findings, isLost: boolean) {
  const { heads, instant: _instant, ...older } = (manifests.current ?? manifests.sound[0])?.manifest ?? EMPTY;
  const marks = marksOf(packs.survey, journals, older.journals, await incarnationsWithObjects(volume));
  const unpacked = [...journals.journals.keys()].filter((incarnation) => !marks[incarnation]?.isOver);
  const forgotten = packs.forgotten.map(({ name }) => name);
  // A lost pack may have referred to the other content packs, and may come back from a backup. They stay where they are,
  // and the manifest names them, so that a purge reports them.
  const isUnreferenced = (name: string): boolean => !packs.survey.contentPacks.has(name);
  const manifest: Manifest = {
    ...older,
    generation: Math.max(manifests.generation, ...packs.survey.listed.map(({ name }) => numberOf(name))) + 1,
    packs: packs.survey.listed,
    // Keep the head tables (the index of each path's newest revision) only if they are complete. Otherwise a write
    // could build on an outdated revision, and fork the path's history. Without tables, readers search the packs.
    ...(!isLost && packs.locked.length === 0 && tables.isComplete && heads && { heads }),
    // Remember which packs hold deliberately erased paths, or the next repair would bring them back from `found/`.
    ...(forgotten.length > 0 && { forgottenPacks: [...new Set([...(older.forgottenPacks ?? []), ...forgotten])] }),
    keptForRepair: [...new Set([...older.keptForRepair, ...(await allContentPacks(volume))])].filter(isUnreferenced),
    journals: marks,
    sharing: await sharingAmong(volume, unpacked),
    // If the last manifest is lost, drop the retention policies of the older one. They could remove revisions that the
    // newer policies kept (I19). Outdated entries that only protect revisions from removal, such as pins, are harmless
    // and stay.
    policies: isLost ? [] : older.policies,
  };
  return manifest;
}

function mayLackPaths({ sound: [newest] }: ManifestSurvey, packs: PackChoice, isLost: boolean): boolean {
  if (packs.missing.length + packs.locked.length + packs.unread.length > 0) return true;
  const namesOf = (all: Manifest["packs"]): string => `${all.map(({ name }) => name).sort()}`;
  // No path is missing if the newest manifest was fetched from the mirror and lists exactly the chosen packs. The
  // history is then the same as after a rebuild from that mirror.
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
