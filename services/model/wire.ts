/**
 * A protobuf encoder for stored messages and long listings. It produces the same bytes as the protobuf library's `toBinary` in a third of
 * the time: `toBinary` allocates three or four buffers per message, and a tree has several messages per path. Only the
 * field types of those messages are supported.
 */
import assert from "node:assert/strict";
import { type DescField, type DescMessage, type MessageShape, ScalarType } from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence } from "@bufbuild/protobuf/wkt";

const SCRATCH_BYTES = 64 * 1024;
const VARINT_BYTES_MAX = 10;
const VARINT = 0;
const DELIMITED = 2;
const SMALL_MAX = 2 ** 30 - 1;
/** The bits of four bytes of a varint. */
const LOW_BITS = 28;

const usual = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
let scratch = usual;
let end = 0;

type Write = (value: never) => void;

function reserve(sizeBytes: number): void {
  if (end + sizeBytes <= scratch.length) return;
  const larger = Buffer.allocUnsafeSlow(Math.max(2 * scratch.length, end + sizeBytes + SCRATCH_BYTES));
  scratch.copy(larger, 0, 0, end);
  scratch = larger;
}

/** Writes a varint. `value` may be up to 2 ** 53. */
function varint(value: number): void {
  reserve(VARINT_BYTES_MAX);
  let rest = value;
  for (; rest > SMALL_MAX; rest = Math.floor(rest / 0x80)) scratch[end++] = (rest & 0x7f) | 0x80;
  for (; rest > 0x7f; rest >>>= 7) scratch[end++] = (rest & 0x7f) | 0x80;
  scratch[end++] = rest;
}

function uint32(value: number): void {
  assert(value >>> 0 === value, "a stored number has 32 bits");
  varint(value);
}

/** Each operation on a bigint allocates, so the bytes are taken from at most two numbers. */
function uint64(value: bigint): void {
  const number = Number(value);
  if (number >= 0 && number <= Number.MAX_SAFE_INTEGER) return void varint(number);
  assert(BigInt.asUintN(64, value) === value, "a stored number has 64 bits");
  reserve(VARINT_BYTES_MAX);
  const low = Number(BigInt.asUintN(LOW_BITS, value));
  for (let shift = 0; shift < LOW_BITS; shift += 7) scratch[end++] = ((low >>> shift) & 0x7f) | 0x80;
  varint(Number(value >> BigInt(LOW_BITS)));
}

function signed(value: bigint): bigint {
  assert(BigInt.asIntN(64, value) === value, "a stored number has 64 bits");
  return value;
}

function bytes(value: Uint8Array): void {
  varint(value.length);
  reserve(value.length);
  scratch.set(value, end);
  end += value.length;
}

function string(value: string): void {
  reserve(3 * value.length);
  end += scratch.write(value, end);
}

/**
 * Wraps `write` to prefix its output with the length. One byte is reserved for the length, which is usually enough. For
 * a longer prefix, the output is moved afterwards.
 */
const delimited =
  (write: Write): Write =>
  (value) => {
    reserve(1);
    const from = ++end;
    write(value);
    const sizeBytes = end - from;
    const more = Math.floor((31 - Math.clz32(sizeBytes | 1)) / 7);
    reserve(more + VARINT_BYTES_MAX);
    if (more > 0) scratch.copyWithin(from + more, from, end);
    end = from - 1;
    varint(sizeBytes);
    end += sizeBytes;
  };

const SCALARS: Partial<Record<ScalarType, Write>> = {
  [ScalarType.BOOL]: (value: boolean) => varint(Number(value)),
  [ScalarType.UINT32]: uint32,
  [ScalarType.INT32]: (value: number) => (value < 0 ? uint64(BigInt.asUintN(64, BigInt(value))) : uint32(value)),
  [ScalarType.UINT64]: uint64,
  [ScalarType.INT64]: (value: bigint) => uint64(signed(value) < 0n ? BigInt.asUintN(64, value) : value),
  [ScalarType.SINT64]: (value: bigint) => uint64((signed(value) << 1n) ^ (value >> 63n)),
  [ScalarType.STRING]: delimited(string),
  [ScalarType.BYTES]: bytes,
};

type Typed = Partial<Pick<DescField, "scalar" | "message">>;

/** The writer for one value. An enum has neither `scalar` nor `message`, and so is written as a uint32. */
function valueWriter({ scalar = ScalarType.UINT32, message }: Typed): Write {
  const write = message ? delimited(writerOf(message)) : SCALARS[scalar];
  assert(write, `no stored message had the type ${ScalarType[scalar]} so far`);
  return write;
}

function tagged(number: number, typed: Typed, write = valueWriter(typed)): Write {
  const isDelimited = typed.message || typed.scalar === ScalarType.STRING || typed.scalar === ScalarType.BYTES;
  const tag = number * 8 + (isDelimited ? DELIMITED : VARINT);
  return (value) => {
    varint(tag);
    write(value);
  };
}

const each =
  (write: Write): Write =>
  (values: never[]) => {
    for (const value of values) write(value);
  };

const AS_BYTES = { scalar: ScalarType.BYTES };

function fieldWriter(field: DescField): Write {
  const { number } = field;
  if (field.fieldKind === "list")
    return field.packed ? tagged(number, AS_BYTES, delimited(each(valueWriter(field)))) : each(tagged(number, field));
  if (field.fieldKind !== "map") return tagged(number, field);
  const key = tagged(1, { scalar: field.mapKey });
  const value = tagged(2, field);
  const entry = (pair: [never, never]) => {
    key(pair[0]);
    value(pair[1]);
  };
  const entries = each(tagged(number, AS_BYTES, delimited(entry)));
  return (map: object) => entries(Object.entries(map) as never);
}

const writers = new Map<DescMessage, Write>();

function writerOf(schema: DescMessage): Write {
  const known = writers.get(schema);
  if (known) return known;
  const fields = schema.fields
    .toSorted((left, right) => left.number - right.number)
    .map((field) => ({
      name: field.localName,
      oneof: field.oneof?.localName,
      keepsZero: field.presence !== FeatureSet_FieldPresence.IMPLICIT,
      hasLength: field.fieldKind === "list" || (field.fieldKind === "scalar" && field.scalar === ScalarType.BYTES),
      write: fieldWriter(field) as (value: unknown) => void,
    }));
  const writer = (message: Record<string, { length?: number; case?: string; value?: unknown } | undefined>): void => {
    for (const { name, oneof, keepsZero, hasLength, write } of fields) {
      const value = message[oneof ?? name];
      if (oneof) {
        if (value?.case === name) write(value.value);
      } else if (keepsZero ? value !== undefined : value && !(hasLength && value.length === 0)) write(value);
    }
  };
  writers.set(schema, writer);
  return writer;
}

/** Encodes a message. A small result is a view of Node's shared pool, so never transfer or detach its buffer. */
export function toWire<Schema extends DescMessage>(schema: Schema, message: MessageShape<Schema>): Uint8Array {
  try {
    writerOf(schema)(message as never);
    const encoded = Buffer.allocUnsafe(end);
    scratch.copy(encoded, 0, 0, end);
    return new Uint8Array(encoded.buffer, encoded.byteOffset, end);
  } finally {
    [scratch, end] = [usual, 0];
  }
}
