import { BinaryReader } from "@bufbuild/protobuf/wire";

type Read = (reader: BinaryReader) => unknown;
type Fields = Readonly<Record<number, readonly [name: string, read: Read, repeated?: "repeated"]>>;

function decode(bytes: Uint8Array, fields: Fields): object {
  const found: Record<string, unknown> = {};
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len; ) {
    const [number, type] = reader.tag();
    const [name = "", read, repeated] = fields[number] ?? [];
    if (!read) reader.skip(type);
    else found[name] = repeated ? [...((found[name] as unknown[]) ?? []), read(reader)] : read(reader);
  }
  return found;
}

const message =
  (fields: Fields): Read =>
  (reader) =>
    decode(reader.bytes(), fields);
const text: Read = (reader) => reader.string();
const hex: Read = (reader) => Buffer.from(reader.bytes()).toString("hex");
const int: Read = (reader) => Number(reader.int64());
const time: Read = (reader) => String(reader.fixed64());

const value: Read = message({
  1: ["stringValue", text],
  2: ["boolValue", (reader) => reader.bool()],
  3: ["intValue", int],
  4: ["doubleValue", (reader) => reader.double()],
  5: ["arrayValue", message({ 1: ["values", (reader) => value(reader), "repeated"] })],
});
const attributes = ["attributes", message({ 1: ["key", text], 2: ["value", value] }), "repeated"] as const;
const ids: Fields = { 1: ["traceId", hex], 2: ["spanId", hex] };
const span = message({
  ...ids,
  4: ["parentSpanId", hex],
  5: ["name", text],
  7: ["startTimeUnixNano", time],
  8: ["endTimeUnixNano", time],
  9: attributes,
  11: ["events", message({ 2: ["name", text], 3: attributes }), "repeated"],
  13: ["links", message(ids), "repeated"],
  15: ["status", message({ 2: ["message", text], 3: ["code", int] })],
});
const resourceSpans = message({
  1: ["resource", message({ 1: attributes })],
  2: ["scopeSpans", message({ 2: ["spans", span, "repeated"] }), "repeated"],
});

/** Turns a binary ExportTraceServiceRequest into its JSON form, as far as the sink reads that. */
export const decodeTraceRequest = (bytes: Uint8Array): object =>
  decode(bytes, { 1: ["resourceSpans", resourceSpans, "repeated"] });
