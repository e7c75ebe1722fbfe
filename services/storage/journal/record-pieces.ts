import { toBinary } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import { ContentSchema, OperationRecordSchema, PathChangeSchema } from "../../gen/safefile/storage/v1/storage_pb.js";
import type { Content } from "../../model/content.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import { bytesIn, type Payload } from "./frame.js";
import { encodeChange, encodeContent, encodeOperation } from "./record.js";

/** The minimum size of a file content that is written as a separate buffer. Smaller contents are cheaper to copy. */
const PIECE_BYTES_MIN = 4096;

const largeIn = (content: Content | undefined): Uint8Array | undefined =>
  content && "inline" in content.body && content.sizeBytes >= PIECE_BYTES_MIN ? content.body.inline : undefined;

/**
 * As `encodeOperation`, but returns large contents as separate buffers for a vectored write; the protobuf encoder would
 * copy each about five times. Protobuf allows any field order, so the content is encoded last in its change, and the
 * bytes last in the content.
 */
export function encodeInPieces(record: OperationRecord): Payload {
  if (!record.changes.some(({ content }) => largeIn(content))) return encodeOperation(record);
  return [encodeOperation({ ...record, changes: [] }), ...record.changes.flatMap(piecesOfChange)];
}

function piecesOfChange(change: PathChange): Uint8Array[] {
  const { content } = change;
  const bytes = largeIn(content);
  const { changes } = OperationRecordSchema.field;
  if (!content || !bytes) return [Buffer.concat(field(changes, [toBinary(PathChangeSchema, encodeChange(change))]))];
  const attributes = toBinary(ContentSchema, { ...encodeContent(content), body: { case: undefined } });
  const pieces = field(changes, [
    toBinary(PathChangeSchema, encodeChange({ ...change, content: undefined })),
    ...field(PathChangeSchema.field.content, [attributes, ...field(ContentSchema.field.inline, [bytes])]),
  ]);
  return [Buffer.concat(pieces.slice(0, -1)), bytes];
}

/** A field of bytes or of a message: its tag and its length, both as varints, then its value. */
function field({ number }: { readonly number: number }, value: readonly Uint8Array[]): Uint8Array[] {
  const head: number[] = [];
  for (let rest of [number * 8 + WireType.LengthDelimited, bytesIn(value)]) {
    for (; rest > 0x7f; rest >>>= 7) head.push((rest & 0x7f) | 0x80);
    head.push(rest);
  }
  return [Buffer.from(head), ...value];
}
