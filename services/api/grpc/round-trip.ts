import type { Http2Session } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { Serial } from "../../model/serial.js";

/** Longer than a packet takes that was lost once. */
const WITHOUT_PING_MS = 1_000;

/** The PINGs of each connection. One is under way at a time: Node refuses the eleventh, also for a keepalive. */
const pings = new WeakMap<Http2Session, Serial>();

/**
 * Returns when the caller has answered a PING, so that all it had sent before has arrived. A connection that is being
 * renewed takes no more PINGs, so there it waits for a fixed time. The keepalive ends a connection that does not answer.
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
