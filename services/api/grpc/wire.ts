import type { Http2Session } from "node:http2";
import type * as grpc from "@grpc/grpc-js";

export type WireStatus = Pick<grpc.StatusObject, "code" | "details" | "metadata">;

/** A connection with its calls: a session of HTTP/2, or a socket of the console. */
export interface Session {
  readonly destroyed: boolean;
  readonly encrypted?: boolean | undefined;
  readonly socket: Http2Session["socket"];
  /** Takes no further calls, and lets those under way end. */
  close(): void;
}

/** What `Calls` needs of a call's transport. A call of grpc-js has it, and so has one of the console. */
export interface Wire {
  /** `Calls` replaces an `Undecoded` by its message. */
  request: object;
  readonly metadata: { get(name: string): readonly (string | Buffer)[] };
  /** Unset for grpc-js, which keeps it elsewhere. */
  readonly session?: Session;
  /** Sends one message, or an array of them. After `false`, the next one waits for "drain". */
  write(messages: object): boolean;
  end(): unknown;
  emit(event: "error", status: WireStatus): unknown;
  on(event: "cancelled", listener: () => void): unknown;
  once(event: "drain", listener: () => void): unknown;
}

/** Ends a call that has one answer. */
export type UnaryCallback = (failure: WireStatus | null, message: object | null) => void;
