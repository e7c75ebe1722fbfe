/**
 * A change that found its file modified by an external program holds two revisions: the external one and its own.
 * Retention keeps or removes both together; a purge may split them.
 */
import { entriesOf } from "../../index/redis/entries.js";
import type { PackedChange } from "../packs/pack.js";
import { changeIn } from "../packs/packed-change.js";

/** Splits such a change into one change for each revision. */
export function halvesOf(whole: PackedChange): [found: PackedChange, own: PackedChange] {
  const { record, externalBody } = whole;
  const change = changeIn(whole);
  const { external, revision } = change;
  const kept = external?.deleted === false ? external : undefined;
  const found = {
    ...change,
    ...{ revision: revision - 1, external: undefined, content: kept?.content, mtimeNs: kept?.mtimeNs ?? 0n, inode: 0n },
    ...{ kind: kept ? ("WRITE" as const) : ("DELETE" as const), createOnly: false, sourceRevision: 0 },
    ...{ backupRevision: 0, directoryMode: 0, directoryRights: undefined },
  };
  const timeMs = entriesOf(record, change)[0]?.timeMs ?? record.timeMs;
  // The second half keeps `baseOperation`, although that operation made `revision - 2` and not the new `baseRevision`.
  // Readers cope with this: if the named operation lacks the base revision, they look that revision up among the path's
  // removed revisions.
  const own = { ...change, external: undefined, baseRevision: revision - 1 };
  return [
    { ...whole, record: { ...record, timeMs, identity: "", changes: [found] }, body: externalBody, externalBody: [] },
    { ...whole, record: { ...record, changes: [own] }, externalBody: [] },
  ];
}
