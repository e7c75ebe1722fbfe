import type { DescMessage } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";

/**
 * How many fields a request may have, with those of the messages in it. Two bytes make an entry of a list, which takes
 * hundreds in memory: a few megabytes of them would stop the event loop for seconds, before their caller is even known.
 */
export const FIELDS_MAX = 200_000;
/** As deep as protobuf-es decodes. */
const DEPTH_MAX = 100;

/** Counts without decoding, and skips contents. Throws for bytes that are no message. */
export const hasTooManyFields = (schema: DescMessage, bytes: Uint8Array): boolean =>
  bytes.length > 2 * FIELDS_MAX && leftAfter(schema, bytes, FIELDS_MAX, 0) < 0;

function leftAfter(schema: DescMessage, bytes: Uint8Array, fieldsMax: number, depth: number): number {
  const reader = new BinaryReader(bytes);
  let left = depth > DEPTH_MAX ? -1 : fieldsMax;
  while (reader.pos < reader.len && left >= 0) {
    const [number, type] = reader.tag();
    const field = schema.fields.find((each) => each.number === number);
    const inner = type === WireType.LengthDelimited && field?.fieldKind !== "map" ? field?.message : undefined;
    left -= 1;
    if (inner) left = leftAfter(inner, reader.bytes(), left, depth + 1);
    else reader.skip(type, number);
  }
  return left;
}
