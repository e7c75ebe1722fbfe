import { incarnationBytes, incarnationOf, type OperationId, operationId, partsOf } from "../../model/operation.js";

const INCARNATION_BYTES = 16;
const SEQUENCE_BYTES = 6;
const PACKED_BYTES = INCARNATION_BYTES + SEQUENCE_BYTES;

/**
 * Packs what the index keeps of a revision: the operation that made it, in 22 bytes (incarnation 16, sequence u48). All
 * else is in that operation's record, which readers need anyway.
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
