import { inSlices } from "../../model/event-loop.js";
import { needsExactTrees } from "../../model/path.js";
import type { Submit } from "./submit.js";

interface Feature {
  requireExactTrees(what: string, signal?: AbortSignal): Promise<void>;
}

/**
 * Call this before storing any of `paths`. Version 0.3.0 would misread the escaped form of an unusual name, so such a
 * path enables the format feature `exact-trees`, which locks that version out. Throws OlderReplicaError while it runs.
 */
export async function admitNames(
  feature: Feature,
  paths: Iterable<string | undefined | { readonly path: string }>,
  signal?: AbortSignal,
): Promise<void> {
  // The error message omits the path, which the caller may not be allowed to see.
  for await (const each of inSlices(paths))
    if (each && needsExactTrees(typeof each === "string" ? each : each.path))
      return await feature.requireExactTrees("A name that version 0.3.0 does not take", signal);
}

/** `admitNames` for each change. A large transaction does that itself, when it has listed its trees. */
export const withNewNames =
  (submit: Submit, feature: Feature): Submit =>
  (wanted, onBegin) => {
    const path = wanted.validateOnly ? undefined : wanted.intents.find((each) => needsExactTrees(each.path))?.path;
    if (path === undefined) return submit(wanted, onBegin);
    return admitNames(feature, [path], wanted.signal).then(() => submit(wanted, onBegin));
  };
