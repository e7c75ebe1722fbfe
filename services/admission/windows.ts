import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ServerHttp2Session, ServerHttp2Stream } from "node:http2";

/** The channel on which Node reports every stream that a client opens, before its content is read. */
const CREATED = "http2.server.stream.created";
/** This many streams of a connection get a whole window. More share that total (intake.ts). */
export const WIDE_STREAMS_MAX = 16;
/**
 * The flow-control window of a whole connection, as a multiple of one stream's window. It must not be what holds a
 * client back: Node's client then sends its streams in the order of their age, so a renewal waits for all uploads. The
 * window is reopened when half of it has arrived, so only the streams' windows bound the unread bytes.
 */
const STREAMS_AT_ONCE = 2 * WIDE_STREAMS_MAX;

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
