/**
 * The history may be stored in a directory on another disk than the served tree: the *history root*. This module marks
 * the errors from there, so that a message can say which disk is full.
 */
import type { Handle, Volume } from "../volume.js";

/** Sets `isOfHistoryRoot` on `error`, and rethrows it. The code that words the error message reads that flag. */
function ofHistoryRoot(error: unknown): never {
  throw error instanceof Error ? Object.assign(error, { isOfHistoryRoot: true }) : error;
}

function mark<Call extends string>(
  target: Record<NoInfer<Call>, (...values: never[]) => Promise<unknown>>,
  calls: Call[],
): void {
  for (const call of calls) {
    const plain = target[call].bind(target);
    target[call] = (...values) => plain(...values).catch(ofHistoryRoot);
  }
}

function marked(handle: Handle): Handle {
  mark(handle, ["write", "writeAll", "copyFrom", "fill"]);
  return handle;
}

/** Patches the calls that allocate space in `history`, so that their errors are marked. */
export function markHistoryErrors(tree: Volume, history: Volume): void {
  mark(history, ["createWith", "makeDirectory", "rename", "link"]);
  for (const call of ["create", "openWrite"] as const) {
    const open: Volume["create"] = history[call].bind(history);
    history[call] = (...values: Parameters<typeof open>) => open(...values).then(marked, ofHistoryRoot);
  }
  for (const root of [tree, history]) {
    const copy = root.copyDurably.bind(root);
    root.copyDurably = (source, target, targetRoot = root) =>
      copy(source, target, targetRoot).catch(targetRoot === history ? ofHistoryRoot : undefined);
  }
}
