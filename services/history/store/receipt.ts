import { NO_OPERATION } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import type { PackedReceipt } from "../../storage/journal/packed.js";

/** The key of the label that holds a receipt's sequence in its journal. The labels of callers have longer keys. */
const SEQUENCE = "";

export const toReceipt = ({ record, sequence }: Omit<PackedReceipt, "type">): OperationRecord => ({
  ...record,
  labels: { ...record.labels, [SEQUENCE]: String(sequence) },
});

export function fromReceipt(stored: OperationRecord): PackedReceipt {
  const { [SEQUENCE]: sequence, ...labels } = stored.labels;
  return { type: "packed", sequence: Number(sequence), record: { ...stored, labels } };
}

/** What stays of a receipt when its request id has expired: enough to restore "as of this operation". */
export const outlineOf = (record: OperationRecord): OperationRecord => ({
  ...record,
  requestId: "",
  requestSha256: new Uint8Array(),
  labels: {},
  traceId: "",
  changes: record.changes.map(({ path, kind, revision, baseRevision, captured }) => ({
    ...BLANK,
    path,
    kind,
    revision,
    // The index needs this field for a large transaction that it has not applied yet.
    ...(record.large && { baseRevision }),
    ...(captured && (captured.isMinor ? MINOR : CAPTURED)),
  })),
});

const CAPTURED = { captured: { sinceMs: 0, ctimeNs: 0n } };
const MINOR = { captured: { ...CAPTURED.captured, isMinor: true as const } };

const BLANK = {
  epoch: 0,
  baseOperation: NO_OPERATION,
  baseRevision: 0,
  external: undefined,
  content: undefined,
  createOnly: false,
  inode: 0n,
  mtimeNs: 0n,
  sourceRevision: 0,
  backupRevision: 0,
  directoryMode: 0,
};
