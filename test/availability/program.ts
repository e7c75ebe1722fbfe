import { creating, holding, restoring, standingBy, streaming, updating } from "./activities.js";
import type { Caller, Noticed } from "./caller.js";
import { following, leading } from "./recipes.js";
import { watching } from "./watching.js";

export type ProgramKind = "library" | "bare stubs";

/** Starts all that a program of this kind can do. The function ends the work, and compares it with `volume`. */
export async function startProgram(caller: Caller, kind: ProgramKind, volume: string): Promise<() => Promise<Noticed>> {
  const activities = [
    restoring,
    updating(volume),
    creating,
    holding,
    ...(kind === "library" ? [standingBy, streaming, leading, following] : []),
    // It ends last, when all changes are acknowledged.
    watching,
  ];
  const ends: (() => Promise<void>)[] = [];
  for (const start of activities) ends.push(await start(caller));
  return async () => {
    await caller.endLoops();
    for (const end of ends) await end().catch(caller.failed);
    // The watch and the follower fail when their client closes.
    const noticed = structuredClone(caller.noticed);
    await caller.tell("close", {});
    return noticed;
  };
}
