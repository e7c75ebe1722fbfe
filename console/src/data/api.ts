/** The replica's services, over gRPC-Web. */
import { Code, ConnectError, createClient, type Interceptor } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { AdminService } from "#gen/admin_service_pb.js";
import { CaptureService } from "#gen/capture_service_pb.js";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { HistoryService } from "#gen/history_service_pb.js";
import { LockService } from "#gen/lock_service_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { SnapshotService } from "#gen/snapshot_service_pb.js";
import { ErrorInfoSchema } from "#rpc/error_details_pb.js";
import { Kept } from "./kept.js";

/** For this tab alone. It is no cookie, so the browser never sends it by itself. */
export const token = new Kept("sessionStorage", "safefile.token");

/** The window's event for credentials that the replica no longer takes. */
export const SIGNED_OUT = "safefile-signed-out";

const withToken: Interceptor = (next) => async (request) => {
  if (token.value) request.header.set("authorization", `Bearer ${token.value}`);
  const passOn = (error: unknown): never => {
    if (hasCode(error, Code.Unauthenticated) && request.method !== AdminService.method.getVersion)
      dispatchEvent(new Event(SIGNED_OUT));
    throw error;
  };
  const response = await next(request).catch(passOn);
  return response.stream ? { ...response, message: withErrorsTo(passOn, response.message) } : response;
};

/** The error of a stream comes after its response has begun. */
async function* withErrorsTo<T>(take: (error: unknown) => never, messages: AsyncIterable<T>): AsyncGenerator<T> {
  try {
    yield* messages;
  } catch (error) {
    take(error);
  }
}

// Relative to the page, so that a proxy may serve the console below a path.
const transport = createGrpcWebTransport({ baseUrl: new URL(".", location.href).href, interceptors: [withToken] });

export const files = createClient(FileOpsService, transport);
export const recovery = createClient(RecoveryService, transport);
export const past = createClient(HistoryService, transport);
export const snapshots = createClient(SnapshotService, transport);
export const captures = createClient(CaptureService, transport);
export const locks = createClient(LockService, transport);
export const admin = createClient(AdminService, transport);

export const hasCode = (error: unknown, ...codes: Code[]): boolean =>
  error instanceof ConnectError && codes.includes(error.code);

/** The reason and metadata of an error that a replica has sent. */
export const infoOf = (error: unknown) => ConnectError.from(error).findDetails(ErrorInfoSchema)[0];

/** Whether the same call would fail again. To repeat it would only fill the audit trail. */
export const isLasting = (error: unknown): boolean =>
  !isUnanswered(error) &&
  hasCode(error, Code.PermissionDenied, Code.Unauthenticated, Code.InvalidArgument, Code.NotFound, Code.Unimplemented);

/** Whether the network or a proxy failed. Every error of a replica has details. */
export const isUnanswered = (error: unknown): boolean => error instanceof ConnectError && error.details.length === 0;

/** Whether the connection failed, which `fetch` reports as a TypeError. A call that took too long is not meant. */
export const isDisconnected = (error: unknown): boolean =>
  error instanceof ConnectError && error.cause instanceof TypeError;

export function unlessNotFound(error: unknown): undefined {
  if (hasCode(error, Code.NotFound)) return undefined;
  throw error;
}

/** `crypto.randomUUID` is missing on pages without TLS. */
export const newRequestId = (): string => `console-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
