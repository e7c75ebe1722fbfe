/**
 * A receipt is the copy of an operation's journal record that a pack keeps, without the content bytes. It answers a
 * retried request, and lookups by operation id.
 */

import { NO_OPERATION } from "../../model/operation.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import type { PackedReceipt } from "../../storage/journal/packed.js";

/**
 * The key of the extra label that stores the record's sequence number in its journal. It cannot collide with a caller's
 * label, whose key is never empty.
 */
const SEQUENCE = "";

export const toReceipt = ({ record, sequence }: Omit<PackedReceipt, "type">): OperationRecord => ({
  ...record,
  labels: { ...record.labels, [SEQUENCE]: String(sequence) },
});

export function fromReceipt(stored: OperationRecord): PackedReceipt {
  const receipt = withBlanks(stored);
  return { ...receipt, record: withoutBlanks(receipt.record) };
}

/**
 * The change of a forgotten path stays in a receipt as a *blank*, which has no path. It keeps the later changes at their
 * positions, by which the names of their objects refer to them.
 */
export const withoutBlanks = (record: OperationRecord): OperationRecord =>
  record.changes.every(({ path }) => path) ? record : { ...record, changes: record.changes.filter(({ path }) => path) };

/** Like `fromReceipt`, with each change at its position. */
export function withBlanks(stored: OperationRecord): PackedReceipt {
  const { [SEQUENCE]: sequence, ...labels } = stored.labels;
  return { type: "packed", sequence: Number(sequence), record: { ...stored, labels } };
}

/**
 * Shrinks a receipt whose request id has expired, so that it no longer has to answer retries. The remaining fields are
 * enough to restore files to their state as of this operation.
 */
export const outlineOf = (record: OperationRecord): OperationRecord => ({
  ...record,
  requestId: "",
  requestSha256: new Uint8Array(),
  labels: {},
  traceId: "",
  // A large transaction has no journal record, so a Redis index that lags behind catches up from this receipt, and
  // needs `baseRevision` for that.
  changes: record.changes.map((change) => outlineOfChange(change, record.large ? change.baseRevision : 0)),
});

export function outlineOfChange(change: PathChange, baseRevision: number) {
  const { path, kind, revision, captured, inPlace, isStoredAgain } = change;
  const outline: PathChange = {
    path,
    kind,
    epoch: 0,
    baseOperation: NO_OPERATION,
    baseRevision,
    external: undefined,
    revision,
    content: undefined,
    createOnly: false,
    inode: 0n,
    mtimeNs: 0n,
    sourceRevision: 0,
    backupRevision: 0,
    directoryMode: 0,
    ...(isStoredAgain && { isStoredAgain }),
  };
  // An append in place may still wait to be published, and must not pass for a deletion.
  if (inPlace) Object.assign(outline, IN_PLACE);
  return captured ? Object.assign(outline, captured.isMinor ? MINOR : CAPTURED) : outline;
}

const IN_PLACE = { inPlace: { offset: 0, mtimeNs: 0n } };
const CAPTURED = { captured: { sinceMs: 0, ctimeNs: 0n } };
const MINOR = { captured: { ...CAPTURED.captured, isMinor: true as const } };
