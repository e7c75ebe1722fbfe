/**
 * How the server knows that an upload is complete. The end of its stream does not say so: gRPC for Node cancels a call
 * by an end and then a reset, and a proxy may pass the end on alone.
 */
import type { UploadFileRequest, UploadHeader } from "#gen/file_ops_service_pb.js";
import { refuse } from "../grpc/fields.js";

/** Refuses an upload whose first part would pass for the whole. */
export function requireEnd(header: UploadHeader): void {
  if (header.explicitEnd || header.sizeBytes !== undefined || header.sha256.length > 0) return;
  refuse(
    "header.explicit_end",
    "must be set, because this replica has uploadEndRequired: use a client of version 0.3 or later, or give size_bytes",
  );
}

/**
 * The messages after a header with `explicit_end`. Throws in place of their end, unless a chunk without data and
 * checksum came last. An empty chunk with a checksum is content: a sender whose source pauses keeps its call alive so.
 */
export async function* toExplicitEnd(messages: AsyncIterator<UploadFileRequest>): AsyncGenerator<UploadFileRequest> {
  let hasEnded = false;
  for (let next = await messages.next(); !next.done; next = await messages.next()) {
    if (hasEnded) refuse("chunk", "must not follow the empty chunk that ends the upload");
    const { part } = next.value;
    hasEnded = part.case === "chunk" && part.value.data.length === 0 && part.value.crc32c === undefined;
    yield next.value;
  }
  if (!hasEnded) refuse("chunk", "without data and crc32c must end the upload, so the content may be cut off");
}
