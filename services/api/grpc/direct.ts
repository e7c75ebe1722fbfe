/**
 * The direct path, a fast path for the most frequent small RPCs. It passes their HTTP/2 streams straight to the
 * dispatcher `Calls`, bypassing the layers of grpc-js. grpc-js still handles connections, TLS, and every unusual call,
 * such as a compressed one.
 */
import type { IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { DescMethod } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import type { AnyHandler, Calls } from "./call.js";
import { encoderOf } from "./chunk-frame.js";
import { UndecodedRequest } from "./definition.js";
import { DirectCall } from "./direct-call.js";
import { rowOf } from "./rights.js";
import type { UnaryCallback } from "./wire.js";

const TYPES: ReadonlySet<unknown> = new Set(["application/grpc", "application/grpc+proto"]);
const UNITS_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };
/** The longest delay that Node's timers support. A timer with a longer delay fires at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export type OnStream = (interceptors: unknown, stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

/** Parses the `grpc-timeout` header. Returns undefined if it is absent, and NaN if it is malformed. */
function timeoutMsOf(header: unknown): number | undefined {
  if (header === undefined) return undefined;
  const [, count, unit = ""] = /^(\d{1,8})(\w)$/.exec(String(header)) ?? [];
  return Math.min(Math.floor(Number(count) * Number(UNITS_MS[unit])), TIMER_MS_MAX);
}

const answerTo =
  (call: DirectCall): UnaryCallback =>
  (failure, message) => {
    if (failure) return call.emit("error", failure);
    try {
      call.write(message as object);
      call.end();
    } catch {
      call.refuse(grpc.status.INTERNAL, "Error serializing response");
    }
  };

/**
 * Installs the direct path. Call this before `server` is bound. grpc-js has no hook for streams, so this wraps a
 * private method of the pinned version.
 */
export function serveDirectly(
  server: grpc.Server,
  calls: Calls,
  routes: readonly { readonly method: DescMethod; readonly handler: AnyHandler | undefined }[],
  messageBytesMax: number,
): void {
  const direct = new Map(
    routes
      .filter(({ method }) => rowOf(method).isDirect)
      .map(({ method, handler }) => [
        `/${method.parent.typeName}/${method.name}`,
        { method, handler, encode: encoderOf(method.output) },
      ]),
  );
  const inner = server as unknown as { _streamHandler?: OnStream };
  const ordinary = inner._streamHandler;
  if (!ordinary) throw new Error("this version of grpc-js hands out its streams in another way");
  inner._streamHandler = (interceptors, stream, headers) => {
    const route = direct.get(headers[":path"] ?? "");
    const timeoutMs = timeoutMsOf(headers["grpc-timeout"]);
    const isPlain = TYPES.has(headers["content-type"]) && (headers["grpc-encoding"] ?? "identity") === "identity";
    if (!route || !isPlain || Number.isNaN(timeoutMs)) return ordinary.call(server, interceptors, stream, headers);
    const { method, handler, encode } = route;
    const call = new DirectCall(stream, headers, encode, timeoutMs);
    call.receive(messageBytesMax, (bytes) => {
      call.request = new UndecodedRequest(bytes);
      calls.run(method, handler, call, method.methodKind === "unary" ? answerTo(call) : undefined);
    });
  };
}
