import type { ContentChunk } from "#gen/common_pb.js";

const PROBE_OFFSET = BigInt(Number.MAX_SAFE_INTEGER);

/** Whether a stream with this first chunk only asks how many bytes of its upload are kept. */
export const isProbe = ({ offset, data }: ContentChunk): boolean => offset === PROBE_OFFSET && data.length === 0;
