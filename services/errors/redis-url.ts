/**
 * Checks the URLs of Redis, and parses those that name sentinels or the nodes of a cluster. All other URLs name one
 * server, and ioredis reads them.
 *
 *     redis[s]+sentinel://[USER:PASSWORD@]HOST[:PORT][,HOST[:PORT]…]/NAME[/DB][?sentinelUser=…&sentinelPassword=…]
 *     redis[s]+cluster://[USER:PASSWORD@]HOST[:PORT][,HOST[:PORT]…]
 *
 * The parser is in this folder because error messages name a server by its URL, and must omit the password (I15).
 */
export interface RedisAddress {
  /** A name or an IP address, without brackets. */
  readonly host: string;
  readonly port: number;
}

export interface RedisCredentials {
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

/** A Sentinel or Cluster deployment. At any time, one of its servers is the primary for the volume's keys. */
export interface RedisGroup extends RedisCredentials {
  readonly kind: "sentinel" | "cluster";
  readonly isTls: boolean;
  /** The sentinels or nodes to contact first. The client discovers the other servers through them. */
  readonly seeds: readonly RedisAddress[];
  /** What the sentinels call the primary; empty for a cluster. */
  readonly name: string;
  readonly db: number;
  readonly sentinel: RedisCredentials;
}

const GROUP = /^redis(s?)\+(sentinel|cluster):\/\/(?:([^/?#]*)@)?([^/?#]*)([^?#]*)(?:\?([^#]*))?$/;
const HOST = /^(?:\[([0-9a-f:.]+)\]|([\w.-]+))(?::([0-9]{1,5}))?$/i;
const PORTS = { sentinel: 26379, cluster: 6379 };
const PORT_MAX = 65_535;
const SERVER_FORM =
  "must have the form redis://USER:PASSWORD@HOST:PORT/DB. In a password, write / as %2F, ? as %3F, # as %23 and a comma as %2C";
const PERCENT = "must have a % in a password or name as %25";

/** Whether `url` should be parsed as a `RedisGroup`: it has a scheme other than `redis` or `rediss`. */
export const isGroupUrl = (url: string): boolean => /^[\w+.-]+:\/\//.test(url) && !/^rediss?:/i.test(url);

export const isTlsUrl = (url: string): boolean => /^rediss[:+]/.test(url);

export const addressText = ({ host, port }: RedisAddress): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** Returns undefined for the URL of a single server. Throws for a URL that `problemOfRedisUrl` refuses. */
export function groupOf(url: string): RedisGroup | undefined {
  if (!isGroupUrl(url)) return undefined;
  const found = parse(url);
  if (typeof found === "string") throw new Error(`A URL of Redis ${found}`);
  return found;
}

/** Says what is wrong with a URL. The message never quotes the URL, which may hold a password. */
export function problemOfRedisUrl(url: string): string | undefined {
  if (/^[^?]*password=/i.test(url)) return "must have a ? before its options";
  const found = isGroupUrl(url) ? parse(url) : problemOfServerUrl(url);
  return typeof found === "string" ? found : undefined;
}

/**
 * Says what is wrong with a list of URLs as a whole. A comma in a password splits its URL, and the pieces would pass
 * for the names of servers, which are logged.
 */
export function problemOfRedisUrls(urls: readonly string[]): string | undefined {
  const isPiece = (url: string): boolean => !/^[\w+.-]+:\/\/|^\/[^@]*$/.test(url);
  const isSplit = urls.length > 1 && urls.some((url) => /@|password=/i.test(url)) && urls.some(isPiece);
  return isSplit ? "must each begin with redis:// or rediss://, and have a comma in a password as %2C" : undefined;
}

/**
 * Checks the URL of a single server, in each form that ioredis takes. ioredis would quote a malformed URL in its error,
 * and take the parts of a password with / ? or # for a host and a port, which are logged.
 */
function problemOfServerUrl(url: string): string | undefined {
  if (/^\/(?!\/)/.test(url)) return /^[^?]*:.*@/.test(url) ? SERVER_FORM : undefined;
  const parsed = URL.parse(`redis://${url.replace(/^(rediss?:)?\/\//i, "")}`);
  if (!parsed || url.includes("#") || !/^([\w.-]*|\[.*\])$/.test(parsed.hostname)) return SERVER_FORM;
  const { username, password, pathname, searchParams } = parsed;
  const isStray = ([name, value]: [string, string]): boolean =>
    name.includes("@") ||
    (value.includes("@") && !/^(username|password|path)$/.test(name)) ||
    (name !== "password" && /password=/i.test(value));
  if (!/^(\/\d*\/?)?$/.test(pathname) || [...searchParams].some(isStray)) return SERVER_FORM;
  try {
    credentials(username, password);
    return undefined;
  } catch (error) {
    if (!(error instanceof URIError)) throw error;
    return PERCENT;
  }
}

function parse(url: string): RedisGroup | string {
  const [, tls, scheme, login = "", hosts = "", path = "", query = ""] = GROUP.exec(url) ?? [];
  if (!scheme) return "must begin with redis://, redis+sentinel:// or redis+cluster://, or with rediss for TLS";
  const kind = scheme as RedisGroup["kind"];
  const seeds = hosts.split(",").map((each) => addressOf(each.trim(), PORTS[kind]));
  if (!seeds.every((each) => each !== undefined))
    return "must name hosts as HOST:PORT,HOST:PORT, an IPv6 address in brackets, and a / in a password as %2F";
  const [, name = "", db = "0"] = /^\/([^/@]+)(?:\/([0-9]{1,5}))?\/?$/.exec(path) ?? [];
  if (kind === "sentinel" && name === "")
    return "must end with the name that the sentinels know the primary by, as in redis+sentinel://a:26379,b:26379/mymaster";
  if (kind === "cluster" && (!/^(\/0?)?$/.test(path) || query !== ""))
    return "must end with its hosts: a cluster has only database 0, and no options";
  const options = new Map(query === "" ? [] : query.split("&").map((each) => split(each, "=")));
  if ([...options.keys()].some((key) => key !== "sentinelUser" && key !== "sentinelPassword"))
    return "may have only the options sentinelUser and sentinelPassword";
  try {
    const own = credentials(...split(login, ":"));
    const sentinel = credentials(options.get("sentinelUser"), options.get("sentinelPassword"));
    return { kind, isTls: tls === "s", seeds, name: decodeURIComponent(name), db: Number(db), ...own, sentinel };
  } catch {
    return PERCENT;
  }
}

function addressOf(text: string, usualPort: number): RedisAddress | undefined {
  const [, inBrackets, host = inBrackets, written] = HOST.exec(text) ?? [];
  const port = Number(written ?? usualPort);
  return host && port > 0 && port <= PORT_MAX ? { host, port } : undefined;
}

function split(text: string, at: string): [string, string] {
  const [first = "", ...rest] = text.split(at);
  return [first, rest.join(at)];
}

const credentials = (user = "", password = ""): RedisCredentials => ({
  user: decodeURIComponent(user) || undefined,
  password: decodeURIComponent(password) || undefined,
});

/** Rejoins the hosts of a multi-host URL after a comma-separated list of URLs was split at every comma. */
export function withHostsJoined(pieces: readonly string[]): string[] {
  const urls: string[] = [];
  for (const piece of pieces) {
    const last = urls.at(-1) ?? "";
    const endsInHosts = isGroupUrl(last) && /:\/\/[^/?]*$/.test(last);
    if (endsInHosts && !piece.includes("://") && !piece.startsWith("/")) urls[urls.length - 1] = `${last},${piece}`;
    else urls.push(piece);
  }
  return urls;
}
