/**
 * Writes one entry to the audit trail for each committed change. The entry lists the affected paths. For a very large
 * transaction, it lists only the enclosing subtrees.
 */
import { SafeOperationError } from "../../errors/index.js";
import { NAMED_CHANGES_MAX, PART_CHANGES_MAX } from "../../model/large-change.js";
import { isWithin } from "../../model/paths/path.js";
import { shownOf } from "../../model/paths/release.js";
import type { OperationRecord } from "../../model/record.js";
import type { Submission } from "../../write/pipeline/submission.js";
import type { Submit } from "../../write/pipeline/submit.js";
import { enclosingTrees } from "./enclosing-trees.js";
import type { CallEntry } from "./entry.js";
import type { Trail } from "./trail.js";

/**
 * An entry that lists subtrees also lists the paths that the request named, if there are at most this many. If there
 * are more, it omits those that lie inside the subtrees.
 */
const NAMED_MAX = 100;
/**
 * The limit on the total length of an entry's paths. It allows a source and a target path of 4,096 characters for each
 * of `PART_CHANGES_MAX` changes.
 */
const CHARACTERS_MAX = 2 * PART_CHANGES_MAX * 4096;

/**
 * The paths for the entry of a committed change: those `named` by the request, then the changed ones. If a large
 * transaction's `changes` are incomplete or too long, the entry lists the enclosing subtrees and the number of changes
 * instead.
 */
export function pathsOf(
  { changes: own, large }: OperationRecord,
  named: readonly string[] = [],
  changes = own,
): Pick<CallEntry, "paths" | "pathCount"> {
  const paths = [...new Set([...named, ...changes.map(({ path }) => path)])];
  const fits = () => changes === own || paths.reduce((sum, { length }) => sum + length, 0) <= CHARACTERS_MAX;
  if (!large || (large.changeCount <= changes.length && fits())) return { paths };
  const { trees, changeCount } = large;
  const reported =
    named.length <= NAMED_MAX ? named : named.filter((path) => !trees.some((tree) => isWithin(path, tree)));
  return { paths: [...new Set([...reported, ...trees])], pathCount: changeCount };
}

/**
 * Returns up to `countMax` source paths of copies and moves. They are taken from the request, because the journal
 * record does not store the source of a copy.
 */
function sourcesOf({ intents, large }: Submission, countMax: number): string[] {
  const sources = new Set<string>();
  for (const whole of large?.wholes ?? [])
    if (whole.action !== "delete" && sources.add(whole.path).size >= countMax) return [...sources];
  for (const { source } of large?.intents ?? intents)
    if (source && "path" in source && sources.add(source.path).size >= countMax) break;
  return [...sources];
}

/** The sources of copies that a search does not find by the `listed` paths: directories, releases, and the rest. */
function* unlistedSourcesOf({ intents, large }: Submission, listed: readonly string[]): Generator<string> {
  for (const whole of large?.wholes ?? []) if (whole.action === "copy") yield whole.path;
  let known: ReadonlySet<string> | undefined;
  for (const { source } of large?.intents ?? intents) {
    if (!source || !("path" in source)) continue;
    known ??= new Set(listed);
    if (!known.has(source.path) || shownOf(source.path)) yield source.path;
  }
}

/**
 * Wraps `submit`, so that each committed change gets one audit entry, even if its RPC is cancelled or fails afterwards.
 * `onCommit` supplies the fields that the journal record lacks, such as the RPC's name.
 */
export const recording =
  (trail: Trail, submit: Submit, onCommit: (wanted: Submission) => Omit<CallEntry, "kind" | "identity">): Submit =>
  async (wanted, onBegin) => {
    const { refusal } = trail;
    if (refusal) throw refusal;
    const change = trail.beginChange();
    let doubt: string | undefined;
    try {
      const finished = await submit(wanted, (operation) => {
        doubt = operation.id;
        onBegin?.(operation);
      });
      const { record, replayed, named } = finished.receipt;
      if (record && !replayed) {
        const { identity, operation, requestId, traceId } = record;
        const call = onCommit(wanted);
        const sources = sourcesOf(wanted, named ? NAMED_CHANGES_MAX : PART_CHANGES_MAX);
        const listed = pathsOf(record, [...call.paths, ...sources], named);
        trail.record({
          kind: "call",
          ...call,
          identity,
          ...listed,
          readTrees: call.readTrees && enclosingTrees(unlistedSourcesOf(wanted, listed.paths)),
          operation,
          requestId,
          traceId,
          outcome: "COMMITTED",
        });
      }
      doubt = undefined;
      return finished;
    } catch (error) {
      if (error instanceof SafeOperationError && error.outcome === "NOT_COMMITTED") doubt = undefined;
      throw error;
    } finally {
      trail.endChange(change, doubt);
    }
  };
