import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { hostAndPortOf } from "../../config/address.js";
import { CallEndedError, UnauthenticatedError } from "../../errors/index.js";
import { asHint } from "../../model/async/hint.js";
import { remoteOwnerOf } from "../../volume/socket-owner.js";
import { sessionOf } from "./connection.js";
import type { Session, Wire } from "./wire.js";

const PROBE_MS_MAX = 5_000;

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

/** Whether `admitLocalProxy` applies. A pod has a loopback of its own, and the mesh chooses the user of its sidecar. */
export const checksProxyUser = ({ front }: { readonly front: string }): boolean =>
  front === "xfcc" && !process.env.KUBERNETES_SERVICE_HOST;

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

/** The replica admits callers only by their user, and the kernel does not tell it. */
export class NoCallerError extends Error {}

/**
 * For a replica whose callers have no credentials. Throws NoCallerError if it has only TCP addresses, and the kernel
 * does not tell who is at the other end of a connection.
 */
export async function assertCallersKnown(listen: readonly string[]): Promise<void> {
  if (listen.some((address) => address.startsWith("unix:"))) return;
  using open = new DisposableStack();
  // Without a connection to ask about, the start goes on: the replica's own listener then reports what is wrong.
  const own = await asHint(ownConnection(hostAndPortOf(listen[0]!).host, open));
  try {
    if (own) remoteOwnerOf(own);
  } catch (cause) {
    throw new NoCallerError(
      `Without credentials, a replica admits only its own user and root, and here the kernel does not tell who calls: ${(cause as Error).message}. ` +
        "Listen on a Unix socket (listen: unix:PATH), give callers tokens (identityFile), or set front: trusted if all who can reach the port may call. " +
        "gVisor and WSL 1 lack sock_diag. Under systemd, RestrictAddressFamilies= must allow AF_NETLINK.",
      { cause },
    );
  }
}

/** The accepted end of a connection from this process to itself. */
async function ownConnection(host: string, open: DisposableStack): Promise<Socket> {
  const signal = AbortSignal.timeout(PROBE_MS_MAX);
  const server = open.adopt(createServer(), (each) => void each.close());
  await once(server.listen(0, host), "listening", { signal });
  const { address, port } = server.address() as AddressInfo;
  const ended = (socket: Socket): Socket => {
    open.defer(() => void socket.destroy());
    return socket.on("error", () => undefined);
  };
  server.on("connection", ended);
  const client = ended(connect(port, address));
  const [[accepted]] = await Promise.all([once(server, "connection", { signal }), once(client, "connect", { signal })]);
  // Another program may have been faster, and may have closed its end since.
  assert.equal(accepted.remotePort, client.localPort);
  return accepted;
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
