/** Sorts the contents that `--make-room` may drop by their worth. */
import { byText } from "../../model/async/event-loop.js";
import { type Items, runsOf } from "../../model/async/sequences.js";
import type { Spill } from "../../volume/spill/spill.js";
import type { Drop } from "../step.js";
import { type AccidentPattern, type Traits, WORTH } from "./pattern.js";

export interface JudgedDrop {
  readonly drop: Omit<Drop, "signs">;
  readonly traits: Traits;
  /**
   * The same for contents that share their blocks: hard links, and equal revisions. Such a group frees its space only
   * if all of it is dropped.
   */
  readonly group: string;
}

/**
 * The least worth comes first, then what was done to the most files, and then the largest group. Groups that would free
 * nothing are omitted.
 */
export async function inOrderOfWorth(
  spill: Spill,
  judged: Items<JudgedDrop>,
  pattern: AccidentPattern,
): Promise<Items<Drop>> {
  using grouped = await spill.listOf(judged, (one, other) => byText(one.group, other.group));
  using sorted = spill.list<{ drop: Drop; worth: number; alike: number; groupBytes: number }>(
    (one, other) => one.worth - other.worth || other.alike - one.alike || other.groupBytes - one.groupBytes,
  );
  for await (const [, run] of runsOf(grouped, ({ group }) => group)) {
    using members = await spill.listOf(run);
    const worths = new Set<number>();
    let alike = 0;
    let groupBytes = 0;
    let storedBytes = 0;
    let lastNewest: string | undefined;
    for await (const { drop, traits } of members) {
      worths.add(await pattern.worthOf(traits));
      alike = Math.max(alike, await pattern.countLike(traits));
      groupBytes += drop.savedBytes;
      if (drop.revision > 0 && !drop.isNewest) storedBytes += drop.savedBytes;
      if (drop.isNewest) lastNewest = drop.path;
    }
    // Evidence against one name holds for the bytes, unless they look like work under another.
    const worth = worths.has(WORTH.sound) ? WORTH.sound : Math.min(...worths);
    const signs = Number(worth === WORTH.accident);
    let joins = false;
    for await (const { drop } of groupBytes > 0 ? members : []) {
      // An older revision leaves its bytes to an equal newest one, so they are freed only when that is erased.
      const isHeir = drop.isNewest && drop.path === lastNewest;
      const ownBytes = lastNewest && drop.revision > 0 && !drop.isNewest ? 0 : drop.savedBytes;
      const savedBytes = ownBytes + (isHeir ? storedBytes : 0);
      await sorted.push({ drop: { ...drop, savedBytes, worth, joins, signs }, worth, alike, groupBytes });
      joins = true;
    }
  }
  const drops = spill.list<Drop>();
  for await (const { drop } of sorted) await drops.push(drop);
  return drops;
}
