/** Where the contents of purged revisions may still be. */
import { keyOf, type RevisionId } from "../../model/loan.js";
import { isIncarnationId } from "../../model/operation.js";
import { contentAt } from "../../model/record.js";
import { segmentName, segmentOf } from "../../storage/journal/position.js";
import { ownerOf } from "../../storage/objects/store.js";
import { isDamage } from "../../storage/protocol/heads.js";
import { namesIn } from "../../storage/protocol/names.js";
import { changeIn } from "../archive.js";
import type { HistoryDependencies } from "../dependencies.js";
import { isLoose } from "../loose.js";
import type { Manifest } from "../manifest.js";
import { numberOf } from "../manifests.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import { asKey } from "../packs/table.js";
import { recordsIn } from "../redundancy.js";
import type { Named } from "./selection.js";

/** The packed revisions that have one of these contents. It reads the records of all packs. */
export async function copiesOf(
  { archive }: HistoryDependencies,
  named: readonly Pick<Named, "digest">[],
): Promise<RevisionId[]> {
  const digests = new Set(named.flatMap(({ digest }) => digest ?? []));
  const copies = new Map<string, RevisionId>();
  if (digests.size === 0) return [];
  for await (const record of archive.records()) {
    const change = changeIn({ record });
    for (const revision of change ? [change.revision - 1, change.revision] : []) {
      const content = contentAt(change, revision);
      const id = { operation: record.operation, path: change.path, revision };
      if (content && digests.has(asKey(content.sha256))) copies.set(keyOf(id), id);
    }
  }
  return [...copies.values()];
}

/** The names that hold what nothing reads any more, and only a person may remove. */
export async function keptForPeople({ volume }: HistoryDependencies, manifest: Manifest): Promise<string[]> {
  const names = (await volume.list(volume.control("found")))?.length ? ["found"] : [];
  for (const name of manifest.keptForRepair) if (await volume.stat(volume.control(name))) names.push(name);
  return names;
}

/**
 * The files that a sweep should have removed with these revisions. A full volume may have kept a replica from beginning
 * a new segment, and a client of NFS keeps a file while it is open. `generation` is that after their removal.
 */
export async function leftoversOf(
  dependencies: HistoryDependencies,
  manifest: Manifest,
  generation: number,
  gone: readonly Named[],
): Promise<string[]> {
  const { volume } = dependencies;
  const list = async (directory: string) => (await volume.list(volume.control(directory))) ?? [];
  const operations = new Set(gone.map(({ operation }) => operation));
  const listed = new Set(manifest.packs.map(({ name }) => name));
  const names: string[] = [];
  for (const name of await list(PACKS_DIRECTORY))
    if (numberOf(name) < generation && !listed.has(name) && !name.endsWith(".heads"))
      names.push(`${PACKS_DIRECTORY}/${name}`);
  for (const shard of await namesIn(volume, "objects"))
    for (const object of await list(`objects/${shard}`)) {
      const owner = ownerOf(object);
      if (owner && operations.has(owner.operation) && !(await isLoose(dependencies, manifest, object)))
        names.push(`objects/${shard}/${object}`);
    }
  for (const incarnation of (await namesIn(volume, "journal")).filter(isIncarnationId))
    for (const segment of (await list(`journal/${incarnation}`)).flatMap((name) => segmentOf(name) ?? [])) {
      if (segment > (manifest.journals[incarnation]?.at.segment ?? 0)) continue;
      try {
        for await (const { operation } of recordsIn(volume, incarnation, segment))
          if (operations.has(operation)) names.push(segmentName(incarnation, segment));
      } catch (error) {
        if (!isDamage(error)) throw error;
        names.push(segmentName(incarnation, segment));
      }
    }
  return names;
}

/** What callers are still sending or importing is in no revision yet. */
export async function transfersOf({ volume }: HistoryDependencies): Promise<string[]> {
  const warnings: string[] = [];
  for (const directory of ["uploads", "imports"])
    if ((await volume.list(volume.control(directory)))?.length)
      warnings.push(`The ${directory} in .safefile/${directory}/ were not searched. They go when they end.`);
  return warnings;
}
