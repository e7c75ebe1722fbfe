import { type DescMethod, fromBinary } from "@bufbuild/protobuf";

/** The fields of a request that the suite examines. */
interface Identified {
  readonly requestId?: unknown;
  readonly options?: { readonly requestId?: string };
  readonly part?: { readonly value?: unknown };
}

/** The request id, wherever this RPC has it. */
export function requestIdOf(method: DescMethod, bytes: Buffer): string | undefined {
  let message = fromBinary(method.input, bytes) as Identified;
  // The first message of an upload is its header.
  if (message.part !== undefined) message = (message.part.value ?? {}) as Identified;
  if (typeof message.requestId === "string" && message.requestId !== "") return message.requestId;
  return message.options?.requestId || undefined;
}

/** The offset of a read or of an upload chunk. Undefined for any other message. */
export function offsetOf(method: DescMethod, bytes: Buffer): number | undefined {
  if (method.name.startsWith("Read"))
    return Number((fromBinary(method.input, bytes) as { offset?: bigint }).offset ?? 0);
  if (method.name !== "UploadFile" && method.name !== "ChangeTree") return undefined;
  const { part } = fromBinary(method.input, bytes) as { part?: { case?: string; value?: { offset?: bigint } } };
  return part?.case === "chunk" ? Number(part.value?.offset) : undefined;
}

export const asksToFollow = (method: DescMethod, bytes: Buffer): boolean =>
  (fromBinary(method.input, bytes) as { follow?: boolean }).follow === true;
