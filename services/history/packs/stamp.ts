/**
 * Each packed change normally records its commit time, and the manifest generation that added it. A large transaction
 * writes its packs before it knows either. So it "stamps" both into the pack's file name when it commits:
 * `<generation>.<operation>.<number>.<time>`. A later rewrite of the pack moves them into the changes.
 */
import type { OperationRecord } from "../../model/record.js";
import type { PackRef } from "./pack.js";

const STAMPED = /^([0-9]+)\.[0-9A-Z]{26}\.[0-9]+\.[0-9]+\.([0-9]+)$/;

export const stampedName = (draft: string, generation: number, timeMs: number): string =>
  `${generation}${draft.slice(draft.indexOf("."))}.${timeMs}`;

interface Stamp {
  readonly generation: number;
  readonly timeMs: number;
}

/** A walk reads many changes of one pack in a row. */
let last: { readonly name: string; readonly stamp: Stamp | undefined } | undefined;

/** Undefined for a pack whose changes have their own generation and time. */
export function stampOf({ name }: Pick<PackRef, "name">): Stamp | undefined {
  if (last?.name !== name) {
    const found = STAMPED.exec(name);
    last = { name, stamp: found ? { generation: Number(found[1]) + 1, timeMs: Number(found[2]) } : undefined };
  }
  return last.stamp;
}

export function stamped(record: OperationRecord, pack: Pick<PackRef, "name">): OperationRecord {
  const stamp = stampOf(pack);
  return stamp ? { ...record, timeMs: stamp.timeMs } : record;
}
