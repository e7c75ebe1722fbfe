import type { Http2Session } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { Serial } from "../../model/serial.js";

/** The wait when no PING is possible. It allows for one TCP retransmission. */
const WITHOUT_PING_MS = 1_000;

/** Serializes the PINGs of each connection. Node allows only ten outstanding ones, keepalives included. */
const pings = new WeakMap<Http2Session, Serial>();

/**
 * Returns when the caller has answered a PING, so that all it had sent before has arrived. A connection that is being
 * renewed takes no more PINGs, so there it waits for a fixed time. The keepalive ends a connection that does not
 * answer.
 */
export async function roundTrip(call: object): Promise<void> {
  // grpc-js does not show the connection of a call.
  const { session } = (call as { call: { stream: { session?: Http2Session } } }).call.stream;
  if (!session) return;
  const ping = () => new Promise<void>((resolve) => (session.destroyed ? resolve() : session.ping(() => resolve())));
  if (!pings.has(session)) pings.set(session, new Serial());
  await pings.get(session)?.run(ping);
  if (session.closed && !session.destroyed) await sleep(WITHOUT_PING_MS);
}
