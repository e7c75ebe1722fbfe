import { z } from "zod";
import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { inHistory } from "../../volume/store/history-root.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { Finding } from "./finding.js";
import type { VerifyDependencies } from "./scope.js";

const NAME = "verification";

const count = z.number().int().nonnegative();
const VerifyCounts = z.object({ bytes: count, revisions: count, findings: count, repaired: count, damaged: count });
export type VerifyCounts = z.infer<typeof VerifyCounts>;

/** The progress of a verification: the names of its finished steps (such as one journal or pack), and their results. */
const VerifyProgress = z.object({ done: z.array(z.string()), counts: VerifyCounts, findings: z.array(Finding) });
export type VerifyProgress = z.infer<typeof VerifyProgress>;

/**
 * The checkpoint in `.safefile/verification`. It only saves work, so it is not fsynced, and is ignored if unreadable.
 */
const Bookmark = z.object({
  /** When the last verification of the whole store ended. */
  endedMs: z.number(),
  /** `endedMs` if that verification left no damage, and otherwise 0. */
  soundMs: z.number().optional(),
  /** The replica that is elected to verify (scheduler/duty.ts). */
  holder: z.custom<IncarnationId>((id) => typeof id === "string" && isIncarnationId(id)).optional(),
  unfinished: VerifyProgress.optional(),
});
export type Bookmark = z.infer<typeof Bookmark>;

export async function readBookmark({ volume }: Pick<VerifyDependencies, "volume">): Promise<Bookmark> {
  try {
    return Bookmark.parse(JSON.parse(String(await readWhole(volume, volume.control(NAME)))));
  } catch {
    // Without a checkpoint, act as if a verification ended when the volume was created. The first run is then due one
    // interval later.
    const made = await volume.stat(volume.control("format"));
    return { endedMs: Number((made?.mtimeNs ?? 0n) / 1_000_000n) };
  }
}

/** When a verification last found the whole store sound. 0 if none has, or if that cannot be read. */
export async function lastSoundMs(volume: Volume): Promise<number> {
  return (await readBookmark({ volume })).soundMs ?? 0;
}

/** When a verification last ended, if it or a later repair has left damage. Otherwise 0. */
export async function damageLeftMs(volume: Volume): Promise<number> {
  const { soundMs, endedMs } = await readBookmark({ volume });
  return soundMs === 0 ? Math.max(1, endedMs) : 0;
}

type Writer = Pick<VerifyDependencies, "volume" | "incarnation">;

/** For a repair that has found a loss: the store no longer counts as sound. */
export async function noteDamageLeft(writer: Writer): Promise<void> {
  const { endedMs } = await readBookmark(writer);
  await writeBookmark(writer, { endedMs, soundMs: 0 });
}

export async function writeBookmark({ volume, incarnation }: Writer, bookmark: Bookmark): Promise<void> {
  const draft = volume.control(inHistory(volume, `fenced/${incarnation.nextOperation()}.${NAME}`));
  try {
    await volume.createWith(draft, `${JSON.stringify(bookmark)}\n`, false);
    await renameOnce(volume, draft, volume.control(NAME));
  } catch (error) {
    await succeeded(volume.unlink(draft), ["ENOENT"]);
    throw error;
  }
}
