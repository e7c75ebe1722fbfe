import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

/** Waits until `isDone` is content with how many names below `.safefile` fit its patterns. */
async function untilNames(volume: string, isDone: (count: (pattern: RegExp) => number) => boolean): Promise<void> {
  for (const untilMs = Date.now() + 60_000; ; await sleep(50)) {
    // A directory may go while it is listed.
    const names = await readdir(path.join(volume, ".safefile"), { recursive: true }).catch((): string[] => []);
    if (names.length > 0 && isDone((pattern) => names.filter((name) => pattern.test(name)).length)) return;
    assert(Date.now() < untilMs, `the volume is not compacted: ${names.join(" ")}`);
  }
}

/** Waits until a volume has a pack, no object, and one segment of one journal. */
export const compacted = (volume: string): Promise<void> =>
  untilNames(
    volume,
    (count) => count(/^history\/packs\/./) > 0 && count(/^objects\/.+\/./) === 0 && count(/^journal\/./) === 2,
  );

/** Waits until no path has a baton, of any format. */
export const allCold = (volume: string): Promise<void> => untilNames(volume, (count) => count(/^batons\/..\/./) === 0);
