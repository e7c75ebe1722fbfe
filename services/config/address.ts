import { isIP } from "node:net";

const UNIX = /^unix:(?:\/\/)?(\/.+)$/;
/** Linux keeps the path of a socket in 108 bytes, with a zero at the end. */
const SOCKET_BYTES_MAX = 107;
const HOST_AND_PORT = /^(\[[^\]]+\]|[^:[\]]+):(\d{1,5})$/;
/** A host name must contain a letter, because a bare number such as `0` resolves as an IP address. */
const HOST_NAME = /^(?=.*[a-z])[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?$/i;

/** The file of a Unix socket; undefined for any other address. */
export const socketFileOf = (address: string): string | undefined => UNIX.exec(address)?.[1];

/** The parts of a well-formed `host:port`. An IPv6 address loses its brackets. */
export function hostAndPortOf(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  return { host: address.slice(0, colon).replace(/^\[(.*)\]$/, "$1"), port: Number(address.slice(colon + 1)) };
}

/** What is wrong with an address to listen on; undefined when it is well-formed. */
export function addressProblem(address: string): string | undefined {
  const socket = socketFileOf(address);
  if (socket !== undefined)
    return Buffer.byteLength(socket) > SOCKET_BYTES_MAX ? `has a path of over ${SOCKET_BYTES_MAX} bytes` : undefined;
  const [, host = "", port = ""] = HOST_AND_PORT.exec(address) ?? [];
  const isHost = host.startsWith("[") ? isIP(host.slice(1, -1)) === 6 : isIP(host) === 4 || HOST_NAME.test(host);
  if (!isHost) return "must be host:port, with an IPv6 address in brackets, or unix:/path";
  return Number(port) > 65_535 ? "has a port above 65535" : undefined;
}

/** Whether only programs of this host can reach a well-formed address. */
export function isLocal(address: string): boolean {
  if (socketFileOf(address) !== undefined) return true;
  const host = address.slice(0, address.lastIndexOf(":"));
  return host === "localhost" || host === "[::1]" || (isIP(host) === 4 && host.startsWith("127."));
}
