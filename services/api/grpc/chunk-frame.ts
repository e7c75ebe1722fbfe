import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { type ContentChunk, ContentChunkSchema } from "#gen/common_pb.js";
import { ListFilesResponseSchema } from "#gen/file_ops_service_pb.js";
import { ListPastResponseSchema } from "#gen/history_service_pb.js";
import { toWire } from "../../model/wire.js";
import { type EncodedMessage, PreEncodedAnswer } from "./frames.js";

/** A message of a download, reduced to the field that may have a chunk. */
interface Part {
  readonly part: { readonly case: string; readonly value: object };
}

const { data, offset, crc32c } = ContentChunkSchema.field;
const DATA = data.number;
const OFFSET = offset.number;
const CRC32C = crc32c.number;

/** The answers that have a message for each path of a tree. `toWire` supports all their fields. */
const LONG_LISTS = new Set([ListFilesResponseSchema, ListPastResponseSchema].map(({ name }): string => name));

/**
 * Returns the encoder for messages of type `schema`. Chunks of content, which are nearly all bytes of a download, are
 * encoded by hand: the library would copy their data into a buffer that grows by doubling.
 */
export function encoderOf(schema: DescMessage): (message: object) => EncodedMessage {
  const toBytes = LONG_LISTS.has(schema.name) ? toWire : toBinary;
  const encode = (message: object): EncodedMessage =>
    message instanceof PreEncodedAnswer
      ? message.pieces
      : [toBytes(schema, create(schema, message as MessageInitShape<DescMessage>))];
  const chunk = schema.fields.find((field) => field.message === ContentChunkSchema && field.oneof?.name === "part");
  if (!chunk) return encode;
  return (message) => {
    const { part } = message as Part;
    return part.case === "chunk" ? encodeChunk(chunk.number, part.value as ContentChunk) : encode(message);
  };
}

function encodeChunk(field: number, { data, offset, crc32c }: ContentChunk): EncodedMessage {
  const inner = new BinaryWriter().tag(OFFSET, WireType.Varint).int64(offset);
  if (crc32c !== undefined) inner.tag(CRC32C, WireType.Bit32).fixed32(crc32c);
  // Protobuf allows any order of fields. Put `data` last, so that it can follow the encoded fields without being
  // copied.
  const rest = inner.tag(DATA, WireType.LengthDelimited).uint32(data.length).finish();
  const head = new BinaryWriter()
    .tag(field, WireType.LengthDelimited)
    .uint32(rest.length + data.length)
    .finish();
  return [head, rest, data];
}
