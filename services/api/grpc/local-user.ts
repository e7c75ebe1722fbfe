import type { Server, Socket } from "node:net";
import { CallEndedError, UnauthenticatedError } from "../../errors/index.js";
import { remoteOwnerOf } from "../../volume/socket-owner.js";
import { sessionOf } from "./connection.js";
import type { Session, Wire } from "./wire.js";

/** Who is refused, in words; undefined for a connection that is admitted. The kernel is asked once for each. */
const strangers = new WeakMap<Session, string | undefined>();

/**
 * Admits a call without credentials only if it gains nothing over the file system: it comes from the replica's own user
 * or root, or through a Unix socket, whose permissions have decided. Throws UnauthenticatedError otherwise.
 */
export function admitLocalUser(wire: Wire, takesTokens: boolean): void {
  const stranger = strangerOf(wire);
  if (stranger === undefined) return;
  throw new UnauthenticatedError({
    problem: takesTokens ? "missing" : "user",
    what: `Without credentials, this replica admits only its own user (${process.geteuid?.()}) and root, and ${stranger}`,
    advice:
      "its administrator can let others in by a Unix socket with a group (listen), by a token (identityFile), or behind a proxy that checks callers (front: trusted)",
  });
}

/** Admits a caller that the header of a proxy names only from those same users, since anybody can write that header. */
export function admitLocalProxy(wire: Wire): void {
  const stranger = strangerOf(wire);
  if (stranger === undefined) return;
  throw new UnauthenticatedError({
    problem: "user",
    what: `This replica lets only its own user (${process.geteuid?.()}) and root name a caller, and ${stranger}`,
    advice: "call through the proxy. Its administrator can let a proxy of another user in by a Unix socket (listen)",
  });
}

function strangerOf(wire: Wire): string | undefined {
  const session = sessionOf(wire);
  if (!session || session.destroyed) throw new CallEndedError();
  if (!strangers.has(session)) strangers.set(session, strangerAt(session));
  return strangers.get(session);
}

function strangerAt(session: Session): string | undefined {
  const socket = session.socket as Socket & { readonly server?: Server };
  // Ask the listener. A TCP socket that was reset has no remote address either.
  if (typeof socket.server?.address() === "string") return undefined;
  try {
    const uid = remoteOwnerOf(socket);
    return uid === 0 || uid === process.geteuid?.() ? undefined : `the call comes from the user ${uid}`;
  } catch (error) {
    // The cause may pass, as a lack of descriptors does. The caller's next connection is judged anew.
    session.close();
    return `it cannot tell who calls: ${(error as Error).message}`;
  }
}
