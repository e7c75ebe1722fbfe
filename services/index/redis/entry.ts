import { incarnationBytes, incarnationOf, type OperationId, operationId, partsOf } from "../../model/operation.js";

const INCARNATION_BYTES = 16;
const SEQUENCE_BYTES = 6;
const PACKED_BYTES = INCARNATION_BYTES + SEQUENCE_BYTES;

/**
 * Encodes an operation id in 22 bytes: 16 for the incarnation (the id of a replica's run), and 6 for the sequence
 * number. This is all that the index stores per revision. The rest is in the operation's record, which readers load
 * anyway.
 */
export function packOperation(operation: OperationId): Buffer {
  const packed = Buffer.alloc(PACKED_BYTES);
  const { incarnation, sequence } = partsOf(operation);
  incarnationBytes(incarnation).copy(packed, 0);
  packed.writeUIntLE(sequence, INCARNATION_BYTES, SEQUENCE_BYTES);
  return packed;
}

/** Returns undefined for anything that `packOperation` did not write: Redis is untrusted input. */
export function unpackOperation(packed: Buffer): OperationId | undefined {
  if (packed.length !== PACKED_BYTES) return undefined;
  const incarnation = incarnationOf(packed.subarray(0, INCARNATION_BYTES));
  return operationId(incarnation, packed.readUIntLE(INCARNATION_BYTES, SEQUENCE_BYTES));
}
