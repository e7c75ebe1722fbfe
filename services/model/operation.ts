/**
 * Names of incarnations and operations.
 *
 * An incarnation is one run of a replica process and is named by a ULID. An operation's id is
 * `<incarnation>.<sequence>`, and the sequence counts from 1. So a replica makes ids that are unique for ever without
 * asking another one.
 */
export type IncarnationId = string & { readonly brand: "IncarnationId" };
export type OperationId = string & { readonly brand: "OperationId" };

/** Stands for the last operation of a path that has none yet. */
export const NO_OPERATION = "-" as OperationId;
/** A placeholder for an operation whose record, and so its id, is lost. It cannot collide with a real id. */
export const UNKNOWN_OPERATION = "00000000000000000000000000.1" as OperationId;

const INCARNATION = /^[0-9A-HJKMNP-TV-Z]{26}$/;
const OPERATION = /^([0-9A-HJKMNP-TV-Z]{26})\.([1-9][0-9]{0,15})r?$/;

export const isIncarnationId = (text: string): text is IncarnationId => INCARNATION.test(text);
export const isOperationId = (text: string): text is OperationId => OPERATION.test(text);

export const operationId = (incarnation: IncarnationId, sequence: number): OperationId =>
  `${incarnation}.${sequence}` as OperationId;

/**
 * The id of a *redo*. After a power cut, a redo writes a path's newest revision to disk again, without making a new
 * revision.
 *
 * The suffix `r` lets other replicas recognize a redo as the owner of a path's baton (ownership record). Until the redo
 * has finished, the baton may name an outdated revision. So a replica that takes the baton over must first repeat the
 * redo.
 */
export const redoId = (incarnation: IncarnationId, sequence: number): OperationId =>
  `${incarnation}.${sequence}r` as OperationId;
export const isRedo = (operation: OperationId): boolean => operation.endsWith("r");

/** Splits an operation id. Throws on anything else, NO_OPERATION included. */
export function partsOf(operation: OperationId): { incarnation: IncarnationId; sequence: number } {
  if (!OPERATION.test(operation)) throw new TypeError(`not an operation id: ${operation}`);
  const incarnation = operation.slice(0, INCARNATION_LETTERS) as IncarnationId;
  return { incarnation, sequence: Number.parseInt(operation.slice(INCARNATION_LETTERS + 1), 10) };
}

/** Crockford's base 32, as ULIDs use it. */
const ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const INCARNATION_LETTERS = 26;

/** Caches the last result, since most calls are about this replica's own incarnation. */
let lastBytes: { readonly incarnation: IncarnationId; readonly bytes: Buffer } | undefined;

/** The 128 bits of an incarnation's ULID, big endian. The buffer is shared: do not write to it. */
export function incarnationBytes(incarnation: IncarnationId): Buffer {
  if (lastBytes?.incarnation === incarnation) return lastBytes.bytes;
  if (!isIncarnationId(incarnation)) throw new TypeError(`not an incarnation: ${incarnation}`);
  let value = 0n;
  for (const letter of incarnation) value = (value << 5n) | BigInt(ALPHABET.indexOf(letter));
  const bytes = Buffer.alloc(16);
  bytes.writeBigUInt64BE(value >> 64n, 0);
  bytes.writeBigUInt64BE(value & 0xffffffffffffffffn, 8);
  lastBytes = { incarnation, bytes };
  return bytes;
}

/** The inverse of `incarnationBytes`. */
export function incarnationOf(bytes: Buffer): IncarnationId {
  const letters: number[] = [];
  // The 26 letters have 130 bits, of which the first two are zero.
  for (let at = 0, value = 0, bits = 2; at < 16; at++) {
    value = (value << 8) | bytes.readUInt8(at);
    for (bits += 8; bits >= 5; bits -= 5) letters.push(ALPHABET.charCodeAt((value >> (bits - 5)) & 31));
  }
  return String.fromCharCode(...letters) as IncarnationId;
}

/** Identifies one request for a lock, both while it waits and after it is granted. Ids are never reused. */
export type LeaseId = string & { readonly leaseId: unique symbol };
