import type { HistoryDependencies } from "../dependencies.js";
import type { PackedChange } from "../packs/pack.js";
import type { Maintenance } from "./maintenance.js";
import { type CopyOf, rewrite } from "./rewrite.js";

/**
 * Writes a pack of changes whose records were lost. `isLost` is asked under the manifest that the pack is added to, and
 * the commit fails if that has changed meanwhile, so no revision gets into two packs (H2). Throws OvertakenError.
 */
export async function regain(
  dependencies: HistoryDependencies,
  run: Maintenance,
  changes: readonly PackedChange[],
  isLost: (change: PackedChange) => Promise<boolean>,
  copyOf: CopyOf,
): Promise<void> {
  const { throttle, nowMs } = run;
  const manifest = await run.manifest();
  const regained: PackedChange[] = [];
  for (const each of changes) if (await isLost(each)) regained.push(each);
  if (regained.length === 0) return;
  await run.under(
    manifest,
    rewrite(dependencies, manifest, { sources: [], expired: [], regained, copyOf, throttle, nowMs }),
  );
}
