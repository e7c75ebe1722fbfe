import { BlockList, isIP, isIPv6 } from "node:net";

/** Thrown for a malformed address, before anything is sent. */
export class AddressError extends TypeError {
  override readonly name = "AddressError";
}

/** What the client has to know about its addresses before it connects. */
export interface Target {
  /** Every address is a loopback address or a Unix socket, so that plain text stays on this machine. */
  readonly isLocal: boolean;
  /** Whether to bypass any HTTP proxy. True for an address on this machine, and for a list in `readAddresses`. */
  readonly isDirect: boolean;
  /** The host of the first address, whose name the server's certificate must have. */
  readonly host: string;
}

const PORT = 7420;
const PORT_MAX = 65_535;
/** The schemes that grpc-js resolves. Any other name in front of "://" is a mistake. */
const SCHEME = /^(unix|unix-abstract|ipv4|ipv6|dns|xds):(.*)$/s;
const LOOPBACK = new BlockList();
LOOPBACK.addSubnet("127.0.0.0", 8, "ipv4");
LOOPBACK.addAddress("::1", "ipv6");

/** Call this before any error names an address. It looks at the whole list, since a comma may have split a password. */
export function refuseSecrets(addresses: readonly string[]): void {
  if (addresses.some((address) => /[@=]/.test(address) && !/^(unix|unix-abstract|xds):/.test(address)))
    throw new AddressError(
      "An address of a replica has the form host:port, without a user, a password or a query. The given one is not shown, because it may hold a secret.",
    );
}

/**
 * Reads `host:port`, `[::1]:port`, and the forms of grpc-js: `ipv4:a:port,b:port`, `ipv6:…`, `dns:…`, `unix:path`.
 * Throws an AddressError that names the mistake. `isPortOptional` is for TLS, whose default port is 443.
 */
export function readAddress(address: string, isPortOptional: boolean): Target {
  const [, scheme, rest] = SCHEME.exec(address) ?? [];
  if (scheme === "xds") return { isLocal: false, isDirect: false, host: rest! };
  if (scheme === "unix" || scheme === "unix-abstract") {
    if (rest!.replace(/^\/+/, "") === "") throw refusal(address, "it names no socket", "unix:/run/safefile.sock");
    return { isLocal: true, isDirect: true, host: "localhost" };
  }
  // dns://server/host:port also names the DNS server to ask.
  const plain = scheme === "dns" ? rest!.replace(/^\/\/[^/]*\//, "") : (rest ?? address);
  const endpoints = scheme === "ipv4" || scheme === "ipv6" ? plain.split(",") : [plain];
  const hosts = endpoints.map((endpoint) => hostOf(address, endpoint, isPortOptional));
  return { isLocal: hosts.every(isLoopback), isDirect: hosts.some(isLoopback), host: hosts[0]! };
}

/**
 * Parses a list of addresses. Each must be `host:port`. Proxies and grpc-js schemes work only with a single address.
 */
export function readAddresses(addresses: readonly string[], isPortOptional: boolean): Target {
  const hosts = addresses.map((address) => hostOf(address, address, isPortOptional));
  return { isLocal: hosts.every(isLoopback), isDirect: true, host: hosts[0]! };
}

function hostOf(address: string, endpoint: string, isPortOptional: boolean): string {
  if (endpoint === "") throw refusal(address, "it is empty", `127.0.0.1:${PORT}`);
  if (/[\s\p{Cc}]/u.test(endpoint)) {
    throw refusal(address, "it holds a space or a control character", endpoint.replace(/[\s\p{Cc}]/gu, ""));
  }
  const [url] = /^[a-z][a-z\d+.-]*:\/\//i.exec(endpoint) ?? [];
  if (url !== undefined) throw refusal(address, `"${url}" does not belong there`, endpoint.slice(url.length));
  if (endpoint.startsWith("unix:")) throw refusal(address, "a Unix socket must be the only address", endpoint);
  if (/[/?#@\\]/.test(endpoint)) throw refusal(address, "it holds more than a host and a port", endpoint);
  if (isIPv6(endpoint)) throw refusal(address, "an IPv6 address needs brackets", `[${endpoint}]:${PORT}`);
  const [, bracketed, plain, port] = /^(?:\[([^[\]]*)\]|([^:[\]]*))(?::([^:]*))?$/s.exec(endpoint) ?? [];
  const host = bracketed ?? plain;
  if (host === undefined) throw refusal(address, "it holds more than a host and a port", endpoint);
  if (host === "") throw refusal(address, "the host is missing", `127.0.0.1:${port || PORT}`);
  if (bracketed !== undefined && !isIPv6(bracketed)) {
    throw refusal(address, `"${bracketed}" is no IPv6 address`, `[::1]:${PORT}`);
  }
  if (port === undefined && !isPortOptional) throw refusal(address, "the port is missing", `${endpoint}:${PORT}`);
  if (port !== undefined && !(/^\d{1,5}$/.test(port) && Number(port) >= 1 && Number(port) <= PORT_MAX)) {
    const problem = port === "" ? "the port is missing" : `"${port}" is no port from 1 to ${PORT_MAX}`;
    throw refusal(address, problem, `${endpoint.slice(0, endpoint.length - port.length)}${PORT}`);
  }
  return host;
}

function isLoopback(host: string): boolean {
  const family = isIP(host);
  // Also accept short forms such as 127.1, which the system's resolver reads as 127.0.0.1.
  if (family === 0) return /^(?:(?:.+\.)?localhost\.?|127(?:\.\d+){1,2})$/i.test(host);
  return LOOPBACK.check(host, family === 4 ? "ipv4" : "ipv6");
}

/** Makes the error. It suggests a corrected address where the intended one can be derived. */
function refusal(address: string, problem: string, meant: string): AddressError {
  const form = /^(\[[\da-f:.%]+\]|[^\s:/?#@[\]\\]+):\d{1,5}$/i.test(meant) || meant.startsWith("unix:");
  const example = form ? `Did you mean ${meant}?` : `Give host:port, as 127.0.0.1:${PORT} or [::1]:${PORT}.`;
  const isJoined = address.includes(",") && !SCHEME.test(address);
  const cause = isJoined ? "it holds a comma. Give several addresses as an array." : `${problem}. ${example}`;
  return new AddressError(`${JSON.stringify(address)} is no address of a replica: ${cause}`);
}
