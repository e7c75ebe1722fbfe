import type { Http2Session } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { Serial } from "../../model/async/serial.js";
import { sessionOf } from "./connection.js";
import type { Wire } from "./wire.js";

/**
 * How long `roundTrip` waits on a closing connection, where it cannot send an HTTP/2 PING. The time is enough for data
 * that the client has sent to arrive, even after one TCP retransmission.
 */
const WITHOUT_PING_MS = 1_000;

/** Serializes the PINGs of each connection. Node allows only ten outstanding ones, keepalives included. */
const pings = new WeakMap<Http2Session, Serial>();

/**
 * Waits until the client has answered a PING, which proves that everything it sent earlier has arrived. A closing
 * connection accepts no PINGs, so this waits for `WITHOUT_PING_MS` instead. No timeout is needed, because the keepalive
 * ends an unresponsive connection.
 */
export async function roundTrip(call: object): Promise<void> {
  const session = sessionOf(call as Wire) as Http2Session | undefined;
  if (!session) return;
  const ping = () => new Promise<void>((resolve) => (session.destroyed ? resolve() : session.ping(() => resolve())));
  if (!pings.has(session)) pings.set(session, new Serial());
  await pings.get(session)?.run(ping);
  if (session.closed && !session.destroyed) await sleep(WITHOUT_PING_MS);
}
