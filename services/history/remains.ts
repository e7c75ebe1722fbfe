import { type IncarnationId, type OperationId, partsOf } from "../model/operation.js";
import { type Mark, segmentName } from "../storage/journal/position.js";
import { JournalCorruptError } from "../storage/journal/reader.js";
import { ownerOf } from "../storage/objects/store.js";
import { linkFound } from "../storage/protocol/found.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import { namesIn } from "../storage/protocol/names.js";
import type { Volume } from "../volume/volume.js";
import type { HistoryDependencies } from "./dependencies.js";

/**
 * Keeps for a person what is left of the lost records of a journal, and reports them. They lie after `at`, and before the
 * record that ends at `next`. Their segments, and the objects without a record, get durable names in `found/`, because
 * the sweep removes the others once the mark has passed.
 */
export async function keepRemains(
  { volume, journals }: HistoryDependencies,
  incarnation: IncarnationId,
  at: Mark,
  next: Mark | undefined,
): Promise<void> {
  const names: string[] = [];
  for (const segment of await journals.holes.segmentsOf(incarnation, at.segment))
    if (!next || segment <= next.segment) names.push(segmentName(incarnation, segment));
  await linkFound(volume, names);
  await keepObjects(
    volume,
    async (operation) =>
      partsOf(operation).incarnation === incarnation && !(await journals.find(operation).catch(ignoreDamage)),
  );
  const which = next ? `records ${at.sequence + 1} to ${next.sequence - 1}` : `the records after ${at.sequence}`;
  const problem = `${which} are lost; what is left of them is in .safefile/found/`;
  journals.onDamage(new JournalCorruptError({ incarnation, ...at }, problem));
}

/** Links the objects of some operations into `found/`, before the sweep takes them for garbage. */
export async function keepObjects(
  volume: Volume,
  isLost: (operation: OperationId) => Promise<boolean> | boolean,
): Promise<void> {
  const names: string[] = [];
  for (const shard of (await namesIn(volume, "objects")).filter((name) => /^[0-9]{2}$/.test(name)))
    for (const object of (await volume.list(volume.control(`objects/${shard}`))) ?? []) {
      const operation = ownerOf(object)?.operation;
      if (operation && (await isLost(operation))) names.push(`objects/${shard}/${object}`);
    }
  await linkFound(volume, names);
}
