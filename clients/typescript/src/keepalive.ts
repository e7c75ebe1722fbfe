/**
 * Keeps calls alive after an HTTP/2 GOAWAY, which a replica sends when it drains or renews a TLS connection. Open calls
 * may finish then. But Node marks the session as `closed`, and fails each later ping without sending it. grpc-js
 * takes that for a dead peer, and ends all calls at its next keepalive. Both ends of a connection need this workaround.
 */
import { subscribe } from "node:diagnostics_channel";
import type { Http2Session, Http2Stream, IncomingHttpHeaders } from "node:http2";

const sides = new Set<string>();

/**
 * Lets the sessions that carry Safefile's calls send pings after a GOAWAY. Idempotent. grpc-js hides its sessions, so
 * they are found by Node's reports of new streams. On a Node without those reports, this does nothing.
 */
export function keepPingingAfterGoAway(side: "client" | "server"): void {
  if (sides.has(side)) return;
  sides.add(side);
  subscribe(`http2.${side}.stream.created`, (message) => {
    const { stream, headers } = message as { stream: Http2Stream; headers?: IncomingHttpHeaders };
    const { session } = stream;
    if (session && !Object.hasOwn(session, "ping") && String(headers?.[":path"]).startsWith("/safefile."))
      session.ping = pingAsIfOpen;
  });
}

function pingAsIfOpen(this: Http2Session, ...args: unknown[]): boolean {
  Object.defineProperty(this, "closed", { value: false, configurable: true });
  try {
    return Object.getPrototypeOf(this).ping.apply(this, args);
  } finally {
    Reflect.deleteProperty(this, "closed");
  }
}
