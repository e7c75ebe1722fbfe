import { inSlices } from "../../model/async/event-loop.js";
import { needsExactTrees } from "../../model/paths/path.js";
import type { Submit } from "./submit.js";

interface Feature {
  requireExactTrees(what: string, signal?: AbortSignal): Promise<void>;
}

/**
 * Call this before storing any of `paths`. Unusual names, such as invalid UTF-8, are stored in an escaped form that
 * version 0.3.0 would misread. So such a name enables the format feature `exact-trees`, which locks that version out.
 * Throws OlderReplicaError while a replica of that version is running.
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

/**
 * Wraps `submit` so that it calls `admitNames` first. A large transaction makes that call itself, because its paths are
 * known only once it has listed its trees.
 */
export const withNewNames =
  (submit: Submit, feature: Feature): Submit =>
  (wanted, onBegin) => {
    const path = wanted.validateOnly ? undefined : wanted.intents.find((each) => needsExactTrees(each.path))?.path;
    if (path === undefined) return submit(wanted, onBegin);
    return admitNames(feature, [path], wanted.signal).then(() => submit(wanted, onBegin));
  };
