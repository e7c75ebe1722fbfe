import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { create, type DescField, type DescMessage, fromBinary, ScalarType, toBinary } from "@bufbuild/protobuf";
import { PackedChangeSchema, PackedPathSchema } from "../../../services/gen/safefile/storage/v1/pack_pb.js";
import { OperationRecordSchema, RevisionIdSchema } from "../../../services/gen/safefile/storage/v1/storage_pb.js";
import { toWire } from "../../../services/model/wire.js";
import { WireFields } from "../../../services/model/wire-fields.js";

/** Around each step of a varint, and beyond the encoder's own buffer. */
const LENGTHS = [0, 0, 1, 20, 126, 127, 128, 16_383, 16_384, 70_000];
const SIGNED = [0n, 1n, -1n, 127n, 128n, 2n ** 32n, 2n ** 53n + 1n, -(2n ** 53n), 2n ** 63n - 1n, -(2n ** 63n)];
const VALUES: Partial<Record<ScalarType, readonly unknown[]>> = {
  [ScalarType.BOOL]: [false, true],
  [ScalarType.UINT32]: [0, 1, 127, 128, 2 ** 31, 2 ** 32 - 1],
  [ScalarType.UINT64]: SIGNED.map((each) => BigInt.asUintN(64, each)),
  [ScalarType.INT64]: SIGNED,
  [ScalarType.SINT64]: SIGNED,
  [ScalarType.STRING]: ["ä€😀", "\ud800", "\0", ...LENGTHS.slice(0, -3).map((length) => "x".repeat(length))],
  [ScalarType.BYTES]: LENGTHS.map((length) => Buffer.alloc(length, "bytes")),
};

let seed = 1;
function pick<T>(values: readonly T[]): T {
  seed = (seed * 48_271) % 2_147_483_647;
  return values[seed % values.length] as T;
}

function valueFor({ message, enum: kind, scalar }: DescField): unknown {
  if (message) return filled(message);
  return kind ? pick(kind.values).number : pick(VALUES[scalar as ScalarType] ?? assert.fail(`the type ${scalar}`));
}

function filled(schema: DescMessage) {
  const message: Record<string, unknown> = create(schema);
  for (const field of schema.fields.filter(() => pick([true, true, false]))) {
    const some = Array.from({ length: pick([1, 2]) }, () => valueFor(field));
    if (field.oneof) message[field.oneof.localName] = { case: field.localName, value: some[0] };
    else if (field.fieldKind === "map") message[field.localName] = { "": some[0], ä: some.at(-1) };
    else message[field.localName] = field.fieldKind === "list" ? some : some[0];
  }
  return message as never;
}

test("stored messages get the bytes that the library gives them", () => {
  for (const schema of [OperationRecordSchema, PackedChangeSchema, PackedPathSchema, RevisionIdSchema])
    for (let round = 0; round < 300; round++) {
      const message = filled(schema);
      assert.equal(Buffer.compare(toWire(schema, message), toBinary(schema, message)), 0, `${schema.name} ${round}`);
    }
});

/** The value of a field as the library has it, but read by `WireFields`. */
function read(fields: WireFields, field: DescField): unknown {
  const { fieldKind, message, scalar } = field;
  if (fieldKind === "map")
    return Object.fromEntries(
      fields
        .messages(field)
        .map((entry) => [entry.text({ number: 1 }), read(entry, { number: 2, scalar } as DescField)]),
    );
  if (fieldKind === "list" && message) return fields.messages(field).map((each) => readAll(each, message));
  if (fieldKind === "list") return scalar === ScalarType.STRING ? fields.texts(field) : fields.numbers(field);
  if (message) return readAll(fields.message(field)!, message);
  if (scalar === ScalarType.STRING) return fields.text(field);
  if (scalar === ScalarType.BYTES) return fields.bytes(field);
  if (scalar === ScalarType.UINT64) return fields.uint64(field);
  if (scalar === ScalarType.SINT64) return fields.sint64(field);
  if (scalar !== ScalarType.INT64)
    return scalar === ScalarType.BOOL ? fields.number(field) === 1 : fields.number(field);
  assert.equal(fields.number(field), Number(fields.int64(field)));
  return fields.int64(field);
}

function readAll(fields: WireFields, schema: DescMessage) {
  const message: Record<string, unknown> = create(schema);
  for (const field of schema.fields.filter((each) => fields.has(each))) {
    const value = read(fields, field);
    if (field.oneof) message[field.oneof.localName] = { case: field.localName, value };
    // A list of numbers is exact only up to 2 ** 53.
    else if (field.fieldKind !== "list" || field.scalar !== ScalarType.UINT64) message[field.localName] = value;
  }
  return message;
}

const withoutLists = (key: string, value: unknown): unknown =>
  key === "runs" || key === "periods" || key === "repeats"
    ? undefined
    : typeof value === "bigint"
      ? `${value}n`
      : value;
const textOf = (message: unknown): string =>
  JSON.stringify(message, (key, value) =>
    value instanceof Uint8Array ? hash("md5", value) : withoutLists(key, value),
  );

test("each field of a stored message reads as the library reads it", () => {
  for (const schema of [OperationRecordSchema, PackedChangeSchema, PackedPathSchema, RevisionIdSchema])
    for (let round = 0; round < 100; round++) {
      const encoded = toBinary(schema, filled(schema));
      const own = readAll(new WireFields(Buffer.from(encoded)), schema);
      assert.deepEqual(
        JSON.parse(textOf(own)),
        JSON.parse(textOf(fromBinary(schema, encoded))),
        `${schema.name} ${round}`,
      );
    }
});

test("a number that its field cannot hold is refused, and leaves nothing in the next message", () => {
  const id = create(RevisionIdSchema, { path: "a", revision: 1n });
  for (const revision of [-(2n ** 63n) - 1n, 2n ** 63n])
    assert.throws(() => toWire(RevisionIdSchema, { ...id, revision }));
  assert.equal(Buffer.compare(toWire(RevisionIdSchema, id), toBinary(RevisionIdSchema, id)), 0);
});
