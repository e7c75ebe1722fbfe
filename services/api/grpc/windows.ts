import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ServerHttp2Session, ServerHttp2Stream } from "node:http2";

/** The channel on which Node reports every stream that a client opens, before its content is read. */
const CREATED = "http2.server.stream.created";
/**
 * The flow-control window of a whole connection, as a multiple of one stream's window. A larger connection window costs
 * no memory. Node reopens it as soon as bytes arrive, so only the streams' windows bound the unread bytes.
 */
const STREAMS_AT_ONCE = 4;

/**
 * Lets clients send `streamBytes` of each call before the service has read any of it. By default HTTP/2 allows 64 KiB.
 * That is less than one chunk of an upload, so the client would stall on every chunk. grpc-js offers this setting for
 * clients only ("grpc-node.flow_control_window").
 *
 * Unread bytes stay in memory, up to `streamBytes` for each call. Node before 24.2 does not report streams, so the
 * windows keep their size there. The returned function stops the widening for new connections.
 */
export function widenWindows(streamBytes: number): () => void {
  const wide = new WeakSet<ServerHttp2Session>();
  const widen = (message: unknown): void => {
    const { session } = (message as { readonly stream: ServerHttp2Stream }).stream;
    if (!session || session.destroyed || wide.has(session as ServerHttp2Session)) return;
    wide.add(session as ServerHttp2Session);
    // This also widens the windows of streams that are open already.
    session.settings({ initialWindowSize: streamBytes });
    if (session.destroyed) return;
    session.setLocalWindowSize(STREAMS_AT_ONCE * streamBytes);
  };
  subscribe(CREATED, widen);
  return () => unsubscribe(CREATED, widen);
}
