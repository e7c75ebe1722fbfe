import type { Http2Session } from "node:http2";
import type * as grpc from "@grpc/grpc-js";

export type WireStatus = Pick<grpc.StatusObject, "code" | "details" | "metadata">;

/** A client connection: an HTTP/2 session, or an HTTP/1.1 socket of the web console. */
export interface Session {
  readonly destroyed: boolean;
  readonly encrypted?: boolean | undefined;
  readonly socket: Http2Session["socket"];
  /** Takes no further calls, and lets those under way end. */
  close(): void;
}

/**
 * The transport of one call, as the dispatcher `Calls` uses it. Both grpc-js calls and the web console's calls
 * implement this interface.
 */
export interface Wire {
  /** The request. It starts as raw bytes (`UndecodedRequest`), which `Calls` replaces by the decoded message. */
  request: object;
  readonly metadata: { get(name: string): readonly (string | Buffer)[] };
  /** The call's connection. Undefined for a grpc-js call, which keeps its session in a private field. */
  readonly session?: Session;
  /** Set for a call at the console's port. */
  readonly isOfConsole?: true;
  /** When the caller stops waiting, in milliseconds since 1970. Infinite if it has set no deadline. */
  getDeadline?(): Date | number;
  /** Sends the headers of the answer. Only a grpc-js call has it; the others send their own with the first message. */
  sendMetadata?(metadata: grpc.Metadata): void;
  /** Sends one message, or an array of messages. If it returns false, wait for "drain" before writing again. */
  write(messages: object): boolean;
  end(): unknown;
  emit(event: "error", status: WireStatus): unknown;
  on(event: "cancelled", listener: () => void): unknown;
  once(event: "drain", listener: () => void): unknown;
}

/** Ends a call that has one answer. */
export type UnaryCallback = (failure: WireStatus | null, message: object | null) => void;
