/** A change that found one from outside holds two revisions. Retention keeps or removes both; a purge may part them. */
import { entriesOf } from "../../index/redis/entries.js";
import type { PackedChange } from "../packs/pack.js";
import { changeIn } from "../packs/packed-change.js";

/** The change from outside as a change of its own, and what is left of the change that found it. */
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
  // It still names the operation before both, so a walk along the chain finds no base there, and asks for the gap.
  const own = { ...change, external: undefined, baseRevision: revision - 1 };
  return [
    { ...whole, record: { ...record, timeMs, identity: "", changes: [found] }, body: externalBody, externalBody: [] },
    { ...whole, record: { ...record, changes: [own] }, externalBody: [] },
  ];
}
