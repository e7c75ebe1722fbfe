import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

/** Waits until a volume has a pack, no object, and one segment of one journal. */
export async function compacted(volume: string): Promise<void> {
  for (const untilMs = Date.now() + 60_000; ; await sleep(50)) {
    // A directory may go while it is listed.
    const names = await readdir(path.join(volume, ".safefile"), { recursive: true }).catch((): string[] => []);
    const count = (pattern: RegExp): number => names.filter((name) => pattern.test(name)).length;
    if (count(/^history\/packs\/./) > 0 && count(/^objects\/.+\/./) === 0 && count(/^journal\/./) === 2) return;
    assert(Date.now() < untilMs, `the volume is not compacted: ${names.join(" ")}`);
  }
}
