import type { ContentChunk } from "#gen/common_pb.js";
import type { UploadFileRequest } from "#gen/file_ops_service_pb.js";

const PROBE_OFFSET = BigInt(Number.MAX_SAFE_INTEGER);

/** Whether a stream with this first chunk only asks how many bytes of its upload are kept. */
export const isProbe = ({ offset, data }: ContentChunk): boolean => offset === PROBE_OFFSET && data.length === 0;

/** Whether the message can be part of the probe of an upload whose source can be read only once. */
export const mayBeProbe = ({ part }: UploadFileRequest): boolean =>
  part.case === "chunk" ? isProbe(part.value) : part.case === "header" && part.value.replayBytes > 0n;
