import type { Items } from "../../model/async/sequences.js";
import type { Spill, SpillList } from "../../volume/spill/spill.js";
import type { ExpiredChange } from "../retention/retention.js";

/** Groups `changes` by the name of the pack that holds them. The pack with the newest change comes first. */
export async function byPack<Change extends ExpiredChange>(
  spill: Spill,
  changes: Items<Change>,
): Promise<Map<string, SpillList<Change>>> {
  const groups = new Map<string, { readonly list: SpillList<Change>; newestMs: number }>();
  for await (const change of changes) {
    const group = groups.get(change.pack) ?? { list: spill.list<Change>(), newestMs: change.fromMs };
    groups.set(change.pack, group);
    group.newestMs = Math.max(group.newestMs, change.fromMs);
    await group.list.push(change);
  }
  const sorted = [...groups].sort(([, left], [, right]) => right.newestMs - left.newestMs);
  return new Map(sorted.map(([name, { list }]) => [name, list]));
}
