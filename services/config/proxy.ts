/** Proxy selection for all outgoing HTTP requests: to S3, the webhook, token issuers and telemetry collectors. */
import { once } from "node:events";
import http, { type IncomingMessage } from "node:http";
import https, { type AgentOptions, type RequestOptions } from "node:https";
import { BlockList, isIP } from "node:net";
import { parseServerUrl } from "./secret-urls.js";

/** The hosts that are never reached through a proxy. A proxy would take a loopback address to mean its own host. */
const ALWAYS_DIRECT = "localhost,127.0.0.0/8,::1";

/** The proxy for `url`; undefined for a direct connection. Throws if the variable that applies is malformed. */
export function proxyFor(url: URL, env = process.env): URL | undefined {
  const isSecure = url.protocol === "https:";
  const name = isSecure ? "HTTPS_PROXY" : "HTTP_PROXY";
  const [named, exceptions = ""] = [name, "NO_PROXY"].map((each) => env[each.toLowerCase()] || env[each]);
  if (!named) return undefined;
  const host = bare(url.hostname);
  const port = url.port || (isSecure ? "443" : "80");
  const entries = `${ALWAYS_DIRECT},${exceptions}`.toLowerCase().match(/[^\s,]+/g) ?? [];
  if (entries.some((entry) => covers(entry, host, port))) return undefined;
  // Validate the proxy's URL here instead of leaving that to Node. Node ignores a URL without a scheme, and its error
  // for a malformed URL would include the password.
  const proxy = parseServerUrl(named.includes("://") ? named : `http://${named}`);
  if (proxy && /^https?:$/.test(proxy.protocol)) return proxy;
  throw new Error(
    `${name} must have the form http://HOST:PORT or https://HOST:PORT, with / ? # and % in a password percent-encoded`,
  );
}

const bare = (host: string): string => host.replace(/^\[|[\].]$/g, "");

/**
 * Whether a NO_PROXY entry matches. It is `*`, a domain, an address, a network or an address range, with an optional
 * port.
 */
function covers(entry: string, host: string, port: string): boolean {
  const [, named = entry, onlyPort = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (onlyPort !== port) return false;
  if (named === "*") return true;
  const version = isIP(host);
  if (version === 0) return `.${host}`.endsWith(`.${bare(named).replace(/^\*?\./, "")}`);
  const [first = "", sign, second = ""] = bare(named).split(/([/-])/);
  const [family, addresses] = [version === 4 ? "ipv4" : "ipv6", new BlockList()] as const;
  try {
    if (sign === "/") addresses.addSubnet(first, Number.parseInt(second, 10), family);
    else addresses.addRange(first, second || first, family);
  } catch {
    // The entry is a host name or an address of the other IP version, so it cannot match this address.
    return false;
  }
  return addresses.check(host, family);
}

/** An HTTP agent with the proxy that applies to `url`. Use it only for that server. Throws as `proxyFor` does. */
export function agentFor(url: URL, options: AgentOptions): http.Agent {
  const proxy = proxyFor(url)?.href;
  const proxyEnv = proxy ? { http_proxy: proxy, https_proxy: proxy } : {};
  return new (url.protocol === "https:" ? https : http).Agent({ ...options, proxyEnv });
}

/** Makes one request, and follows no redirect. The timeout `msMax` also covers `read`, and gives the code ABORT_ERR. */
export async function exchange<T>(
  url: URL,
  { body, msMax, ...options }: RequestOptions & { readonly body?: string; readonly msMax: number },
  read: (response: IncomingMessage) => T | Promise<T>,
): Promise<T> {
  const signal = AbortSignal.timeout(msMax);
  // The agent needs its own timeout, because the signal does not close a CONNECT that the proxy has not answered.
  const agent = agentFor(url, { timeout: 2 * msMax });
  const request = (url.protocol === "https:" ? https : http).request(url, { ...options, agent, signal });
  // This listener only prevents an uncaught exception. `once` below reports errors before the response, and the
  // response stream reports later ones.
  request.on("error", () => undefined).end(body);
  try {
    return await read((await once(request, "response", { signal }))[0]);
  } finally {
    request.destroy();
  }
}
