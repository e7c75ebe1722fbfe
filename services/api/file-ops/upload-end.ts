/**
 * How the server knows that an upload is complete. End-of-stream is not enough: grpc-js cancels a call with a
 * half-close followed by a reset, and a proxy may forward only the half-close.
 */
import type { UploadFileRequest, UploadHeader } from "#gen/file_ops_service_pb.js";
import { refuse } from "../grpc/fields.js";

/** Rejects an upload without an end marker, size or digest, since its truncation would go unnoticed. */
export function requireEnd(header: UploadHeader): void {
  if (header.explicitEnd || header.sizeBytes !== undefined || header.sha256.length > 0) return;
  refuse(
    "header.explicit_end",
    "must be set, unless the header has size_bytes or sha256: a stream that is cut off would pass for the whole file. With it, end the upload by a chunk without data and crc32c",
  );
}

/**
 * Yields the messages after a header with `explicit_end`, and throws unless the last is the end marker: a chunk without
 * data or checksum. An empty chunk with a checksum is a keepalive.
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
