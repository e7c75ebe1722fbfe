import { type DescField, type DescMessage, type Message, mergeFromBinary } from "@bufbuild/protobuf";
import { type ReflectList, type ReflectMessage, reflect } from "@bufbuild/protobuf/reflect";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { LimitExceededError } from "../../errors/index.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { Serial } from "../../model/async/serial.js";

/**
 * The most fields in a request, including nested ones. A size limit is not enough, because a list entry of two bytes on
 * the wire takes hundreds of bytes once decoded.
 */
const FIELDS_MAX = 200_000;
/**
 * The most map entries and scalar values in one message. Handlers process these without yielding to the event loop, so
 * a huge map would stall other calls. The limit still allows a map with all extended attributes of a file.
 */
const ENTRIES_MAX = 20_000;
/** How many fields are decoded between two chances to yield to the event loop. */
export const STEP_FIELDS_MAX = 500;
/**
 * The number of fields above which requests are decoded one at a time. Decoding precedes authorization, so concurrent
 * large requests would let an unauthorized caller exhaust memory.
 */
const SIDE_BY_SIDE_FIELDS_MAX = 5_000;
const large = new Serial();

/**
 * Whether the encoded message has more than `fieldsMax` fields. It counts them without decoding their values. Throws
 * for malformed bytes.
 */
export const hasMoreFields = (schema: DescMessage, bytes: Uint8Array, fieldsMax: number): boolean =>
  bytes.length > 2 * fieldsMax && leftAfter(schema, bytes, fieldsMax) < 0;

function leftAfter(schema: DescMessage, bytes: Uint8Array, fieldsMax: number): number {
  const reader = new BinaryReader(bytes);
  let left = fieldsMax;
  while (reader.pos < reader.len && left >= 0) {
    const { inner } = nextField(schema, reader);
    left = inner ? leftAfter(inner.schema, inner.bytes, left - 1) : left - 1;
  }
  return left;
}

/** The message that has only the first `fieldsMax` fields of `bytes`. Throws for bytes that are no message. */
export function firstFields(schema: DescMessage, bytes: Uint8Array, fieldsMax: number): Uint8Array {
  let left = fieldsMax;
  const cut = (desc: DescMessage, whole: Uint8Array): Uint8Array => {
    const reader = new BinaryReader(whole);
    const writer = new BinaryWriter();
    while (reader.pos < reader.len && left-- > 0) {
      const at = reader.pos;
      const { field, inner } = nextField(desc, reader);
      if (inner) writer.tag(field.number, WireType.LengthDelimited).bytes(cut(inner.schema, inner.bytes));
      else writer.raw(whole.subarray(at, reader.pos));
    }
    return writer.finish();
  };
  return cut(schema, bytes);
}

/**
 * Advances `reader` past one field. If the field holds a message, `inner` has its schema and bytes. Callers may safely
 * recurse into it, because no request type is recursive.
 */
function nextField(schema: DescMessage, reader: BinaryReader) {
  const [number, type] = reader.tag();
  const field = schema.fields.find((each) => each.number === number);
  if (type === WireType.LengthDelimited && field?.fieldKind !== "map" && field?.message)
    return { field, inner: { schema: field.message, bytes: reader.bytes() } };
  reader.skip(type, number);
  return { field, inner: undefined };
}

/**
 * Decodes a request of many fields. Throws LIMIT_EXCEEDED for too many, and other errors for bytes that are no message.
 */
export async function decodeInSlices(schema: DescMessage, bytes: Uint8Array): Promise<Message> {
  const request = reflect(schema);
  const decode = () => merge(request, bytes, { fields: 0 });
  await yieldIfDue();
  await (hasMoreFields(schema, bytes, SIDE_BY_SIDE_FIELDS_MAX) ? large.run(decode) : decode());
  return request.message;
}

/**
 * Decodes `bytes` into `target` in slices, and yields to the event loop between them. This works because a protobuf
 * message can be split between any two fields, and the parts merged.
 */
async function merge(target: ReflectMessage, bytes: Uint8Array, counts: { fields: number }): Promise<void> {
  const { desc, message } = target;
  const reader = new BinaryReader(bytes);
  let entries = 0;
  for (let from = 0; from < bytes.length; from = reader.pos) {
    await yieldIfDue();
    for (let left = STEP_FIELDS_MAX; ; ) {
      const at = reader.pos;
      const { field, inner } = nextField(desc, reader);
      const innerLeft = inner ? leftAfter(inner.schema, inner.bytes, STEP_FIELDS_MAX) : STEP_FIELDS_MAX;
      const fields = innerLeft < 0 ? 1 : 1 + STEP_FIELDS_MAX - innerLeft;
      counts.fields += fields;
      if (counts.fields > FIELDS_MAX) throw new LimitExceededError({ field: "request", limit: `${FIELDS_MAX} fields` });
      if (!inner && field && ++entries > ENTRIES_MAX)
        throw new LimitExceededError({ field: field.name, limit: `${ENTRIES_MAX} entries` });
      left -= fields;
      if (innerLeft >= 0 && left > 0 && reader.pos < bytes.length) continue;
      mergeFromBinary(desc, message, bytes.subarray(from, innerLeft < 0 ? at : reader.pos));
      if (inner && innerLeft < 0) await merge(opened(target, field), inner.bytes, counts);
      break;
    }
  }
}

/**
 * Creates or finds the nested message into which the next occurrence of `field` is decoded. For a repeated field, it
 * appends a new element.
 */
function opened(target: ReflectMessage, field: DescField): ReflectMessage {
  const empty = new BinaryWriter().tag(field.number, WireType.LengthDelimited).uint32(0).finish();
  mergeFromBinary(target.desc, target.message, empty);
  const value = target.get(field);
  const list = field.fieldKind === "list" ? (value as ReflectList) : undefined;
  return (list ? list.get(list.size - 1) : value) as ReflectMessage;
}
