import type { TLSSocket } from "node:tls";
import type { Connection, Credentials } from "../../access/callers.js";
import type { Certificate } from "../../access/certificate.js";
import { FORWARDED_HEADER } from "../../access/forwarded.js";
import { CallEndedError } from "../../errors/index.js";
import type { Session, Wire } from "./wire.js";

/** By session, because Node takes 60 µs to read a certificate. */
const known = new WeakMap<Session, Connection>();

/** What a call shows of its caller. */
export function credentialsOf(call: Wire): Credentials {
  const header = (name: string): string | undefined => call.metadata.get(name)[0]?.toString();
  return {
    authorization: header("authorization"),
    forwarded: header(FORWARDED_HEADER),
    connection: connectionOf(call),
  };
}

/** Where a call comes from. Both are empty for a Unix socket. */
export interface Peer {
  readonly host: string;
  /** With the port. */
  readonly address: string;
}

const NO_PEER: Peer = { host: "", address: "" };
const peers = new WeakMap<Session, Peer>();

export function peerOf(call: Wire): Peer {
  const session = sessionOf(call);
  if (!session || session.destroyed) return NO_PEER;
  const peer = peers.get(session) ?? readPeer(session);
  peers.set(session, peer);
  return peer;
}

function readPeer({ socket: { remoteAddress: host, remotePort } }: Session): Peer {
  return host ? { host, address: `${host.includes(":") ? `[${host}]` : host}:${remotePort}` } : NO_PEER;
}

/** grpc-js shows a verified certificate, but not its connection, nor why another certificate was not trusted. */
const sessionOf = (call: Wire) =>
  call.session ?? (call as Wire & { call: { stream: { session?: Session } } }).call.stream.session;

function connectionOf(call: Wire): Connection {
  const session = sessionOf(call);
  if (!session || session.destroyed) throw new CallEndedError();
  const connection = known.get(session) ?? read(session);
  known.set(session, connection);
  return connection;
}

function read(session: Session): Connection {
  if (!session.encrypted) return { isTls: false, certificate: undefined, distrust: undefined };
  const socket = session.socket as TLSSocket;
  const certificate = socket.getPeerCertificate();
  // Without a certificate, this is an object without fields.
  if (!certificate?.raw) return { isTls: true, certificate: undefined, distrust: undefined };
  return socket.authorized
    ? { isTls: true, certificate: certificate as Certificate, distrust: undefined }
    : { isTls: true, certificate: undefined, distrust: String(socket.authorizationError) };
}
