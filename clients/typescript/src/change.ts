import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { ChangeOptions } from "./call-options.js";
import type { MutationOptions } from "./gen/safefile/v1/common_pb.js";
import { refusal } from "./refusal.js";

/** The fields that every request for a change has. */
export interface Carried {
  readonly volume: string;
  readonly options: MutationOptions;
}

/** Makes a change by one unary call. All its attempts carry the same request id. */
export type Change = <I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  options: ChangeOptions,
  request: (carried: Carried) => MessageInitShape<I>,
) => Promise<MessageShape<O>>;

/** The fields by which the request for a change, or one of its operations, names paths. */
interface Named {
  readonly path?: string;
  readonly targetPath?: string;
  /** For AdoptFile: the directory of the entry. */
  readonly directory?: string;
  readonly operations?: readonly Named[];
  readonly action?: { readonly value?: Named };
}

/** The paths that the request for a change is about. */
export function pathsIn(request: object): string[] {
  const { path, targetPath, directory, operations = [], action } = request as Named;
  const own = [path, targetPath, directory, action?.value?.targetPath].filter((each) => each !== undefined);
  return [...own, ...operations.flatMap(pathsIn)];
}

/** The most content that WriteFile, AppendFile, PatchFile or a whole transaction may carry. */
export const DATA_BYTES_MAX = 1024 * 1024;

/**
 * Rejects content that does not fit into a message. gRPC would reject it, too, but its error would not say that nothing
 * was changed.
 */
export function checkSize(sizeBytes: number, field: string, { requestId }: { readonly requestId: string }): void {
  if (sizeBytes > DATA_BYTES_MAX) throw refusal(field, `must be at most ${DATA_BYTES_MAX} bytes`, requestId);
}

/** Unwraps a response field that is optional in protobuf, but that the service always sets. Throws if it is missing. */
export function present<T>(field: T | undefined): T {
  if (field === undefined) throw new TypeError("the server's answer lacks a field that it always has");
  return field;
}
