import { type IncarnationId, type OperationId, partsOf } from "../../model/operation.js";
import { andMore } from "../../monitoring/incidents/incident.js";
import { type Mark, segmentName } from "../../storage/journal/position.js";
import { JournalCorruptError } from "../../storage/journal/reader.js";
import { ownerOf } from "../../storage/objects/store.js";
import { DoubtError, FOUND, linkFound } from "../../storage/protocol/found.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { namesIn } from "../../storage/protocol/names.js";
import { inHistory, shownName } from "../../volume/store/history-root.js";
import type { Volume } from "../../volume/volume.js";
import type { HistoryDependencies } from "../dependencies.js";

/**
 * Reports that a journal has lost the records between `at` and the record that ends at `next`, and preserves what is
 * left of them for an operator. It hard-links the affected journal segments into `found/`, and also the objects
 * (content files) that have no record. The sweep (garbage collection) will delete the original names.
 */
export async function quarantineLostRecords(
  dependencies: HistoryDependencies,
  incarnation: IncarnationId,
  at: Mark,
  next: Mark | undefined,
): Promise<void> {
  const { volume, journals } = dependencies;
  const names: string[] = [];
  for (const segment of await journals.holes.segmentsOf(incarnation, at.segment))
    if (!next || segment <= next.segment) names.push(segmentName(incarnation, segment));
  await linkFound(volume, names);
  await keepObjects(volume, unrecordedOf(dependencies, incarnation));
  const which = next ? `records ${at.sequence + 1} to ${next.sequence - 1}` : `the records after ${at.sequence}`;
  const problem = `${which} are lost; what is left of them is in .safefile/found/`;
  journals.onDamage(new JournalCorruptError({ incarnation, ...at }, problem));
}

/**
 * Preserves the objects of a journal that has lost its last records. Unlike in `quarantineLostRecords`, the journal has
 * no visible hole: the loss is known only because something else refers to a missing record.
 */
export async function keepUnrecorded(dependencies: HistoryDependencies, incarnation: IncarnationId): Promise<void> {
  const kept = await keepObjects(dependencies.volume, unrecordedOf(dependencies, incarnation));
  if (kept.length === 0) return;
  const found = shownName(dependencies.volume, inHistory(dependencies.volume, FOUND));
  const message = `The journal ${incarnation} has lost records of committed changes. Their contents may be in ${kept[0]}${andMore(kept.length)}, which ${found}/ keeps. Run \`safefile verify\`.`;
  dependencies.warn("files were moved to found/", new DoubtError(message));
}

/**
 * Returns a predicate for the operations of `incarnation` that are in no journal or pack. It scans the journal, since a
 * cache may still hold a lost record.
 */
function unrecordedOf({ journals, archive }: HistoryDependencies, incarnation: IncarnationId) {
  const recorded = new Set<OperationId>();
  const read = async (): Promise<void> => {
    for await (const each of journals.scan(incarnation))
      if (each.type === "operation") recorded.add(each.record.operation);
  };
  let reading: Promise<void> | undefined;
  return async (operation: OperationId): Promise<boolean> => {
    if (partsOf(operation).incarnation !== incarnation) return false;
    reading ??= read().catch(ignoreDamage);
    await reading;
    return !recorded.has(operation) && !(await archive.find(operation).catch(ignoreDamage));
  };
}

/**
 * Links the objects of the operations that `isLost` selects into `found/`, before the sweep deletes them as garbage.
 * Returns the objects that were not there yet.
 */
export async function keepObjects(
  volume: Volume,
  isLost: (operation: OperationId) => Promise<boolean> | boolean,
): Promise<string[]> {
  const names: string[] = [];
  for (const shard of (await namesIn(volume, "objects")).filter((name) => /^[0-9]{2}$/.test(name)))
    for (const object of (await volume.list(volume.control(`objects/${shard}`))) ?? []) {
      const operation = ownerOf(object)?.operation;
      if (operation && (await isLost(operation))) names.push(`objects/${shard}/${object}`);
    }
  return await linkFound(volume, names);
}
