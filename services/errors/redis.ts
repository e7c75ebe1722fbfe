import { addressText, parseRedisUrl } from "./redis-url.js";

/**
 * Explains each refusal of a Redis server, by the first word of its reply: what it means, and what to do. The rest of a
 * reply may quote the command, with paths and passwords in it, so it is never logged or sent to callers (I15).
 */
const REPLIES: Readonly<Record<string, string>> = {
  OOM: "is full (OOM): give it more maxmemory, or free some of its memory",
  READONLY:
    "is a replica and takes no changes (READONLY): the address must lead to the primary, and Safefile looks it up again",
  NOPERM: "denies this user a right that Safefile needs (NOPERM): docs/reference/redis.md lists the rights",
  LOADING: "is still loading its data (LOADING)",
  MISCONF: "takes no changes because it cannot save its data (MISCONF): look at its disk and its log",
  BUSY: "is busy with another program's script (BUSY)",
  UNKILLABLE: "is busy with another program's script (UNKILLABLE)",
  CLUSTERDOWN: "belongs to a cluster that is down (CLUSTERDOWN)",
  MOVED:
    "belongs to a cluster that keeps these keys on another node (MOVED): a URL that begins with redis+cluster:// follows them",
  ASK: "belongs to a cluster that is moving these keys (ASK): wait, or end a move that was cut off by redis-cli --cluster fix",
  CROSSSLOT: "spreads keys with the same hash tag (CROSSSLOT): Safefile needs them on one server",
  TRYAGAIN:
    "belongs to a cluster that is moving these keys (TRYAGAIN): wait, or end a move that was cut off by redis-cli --cluster fix",
  NEW_PRIMARY: "keeps these keys on another server now, to which Safefile connects (NEW_PRIMARY)",
  IS_SENTINEL: "is a sentinel, which keeps no data: name it as redis+sentinel://HOST:PORT/NAME_OF_THE_PRIMARY",
  NO_SENTINEL: "is no sentinel: give the sentinels' port, usually 26379, or begin the URL of a server with redis://",
  NO_SUCH_PRIMARY: "knows no primary of this name: SENTINEL MASTERS lists the names",
  SENTINEL_LOGIN:
    "has sentinels that refuse this user: set redisSentinelUser and redisSentinelPasswordFile, and see their rights in docs/reference/redis.md",
  NO_CLUSTER: "is no node of a cluster: begin its URL with redis://, or with redis+sentinel:// for a sentinel",
  CLUSTER_RIGHTS: "does not tell this user the nodes of the cluster: give it the rights +cluster|slots +cluster|info",
  MASTERDOWN: "is a replica without its primary (MASTERDOWN): the address must lead to the primary",
  NOREPLICAS: "takes no changes without enough replicas (NOREPLICAS): look at its min-replicas-to-write",
  NOAUTH: "requires a password (NOAUTH): set redisUser and redisPasswordFile",
  WRONGPASS: "does not take the user and password (WRONGPASS)",
  DENIED: "is in protected mode and takes no connections from other hosts (DENIED): set a password there",
  NOPROTO: "is too old (NOPROTO): Safefile needs 6.2 or newer",
  EVICTS:
    "may evict any key when it is full, leases and the index too: set its maxmemory-policy to noeviction, or to one of the volatile- policies",
  NO_DATABASE: "does not have the database that its URL in redisUrls or indexUrl names: take the number out of the URL",
  SAME_SERVER:
    "is the same server as another one in redisUrls, and has no second vote: give each URL a server of its own",
  MAX_CLIENTS: "has too many clients (MAX_CLIENTS): raise its maxclients, or close the connections of other programs",
  TLS_ONLY: "speaks only TLS at this port (TLS_ONLY): begin its URL with rediss",
  NO_TLS: "speaks no TLS at this port (NO_TLS): give its port for TLS, or begin its URL with redis in place of rediss",
  TLS_CLOSED:
    "closes connections before TLS is set up (TLS_CLOSED): it has more clients than its maxclients, or a proxy in front of it reaches no server",
  TLS_REFUSED:
    "refuses the TLS handshake (TLS_REFUSED): it requires a client certificate in redisCertFile and redisKeyFile, or has only outdated TLS versions or ciphers",
  CLIENT_CERT_MISSING: "requires a client certificate (CLIENT_CERT_MISSING): set redisCertFile and redisKeyFile",
  CLIENT_CERT_REFUSED:
    "refuses the certificate in redisCertFile (CLIENT_CERT_REFUSED): it has expired, is not for clients, or is of an authority that the server does not trust",
  ERR_TLS_CERT_ALTNAME_INVALID:
    "has a certificate for another name (ERR_TLS_CERT_ALTNAME_INVALID): put a name of the certificate into its URL, or give it a certificate for this name",
  CERT_HAS_EXPIRED:
    "has a certificate that has expired (CERT_HAS_EXPIRED): renew it or that of its authority, or set this host's clock",
  CERT_NOT_YET_VALID: "has a certificate that is not valid yet (CERT_NOT_YET_VALID): set this host's clock",
  TIMEOUT: "does not answer in time",
  CLOSED: "cannot be reached",
};

export type RedisServer = string & { readonly hostAndPort: true };

/**
 * The part of a Redis URL that is safe to show: its hosts, ports and primary's name, or its socket path. The rest may
 * hold a password (I15).
 */
export function redisServer(url: string): RedisServer {
  try {
    const parsed = parseRedisUrl(url);
    if (parsed.kind !== "single")
      return `${parsed.seeds.map(addressText).join(",")}${parsed.name && `/${parsed.name}`}` as RedisServer;
    return ("path" in parsed.endpoint ? parsed.endpoint.path : addressText(parsed.endpoint)) as RedisServer;
  } catch {
    return "an address that is no URL" as RedisServer;
  }
}

/** A Redis server refused a command or did not answer. Holds nothing of the command itself (I15). */
export class RedisFailure extends Error {
  /** The explanation for callers, without the server's address. */
  readonly sentence: string;

  constructor(
    readonly server: RedisServer,
    /** The first word of the reply, TIMEOUT, CLOSED, or the code of a network error. */
    readonly code: string,
    /** More for the operator, but not for callers. */
    detail?: string,
  ) {
    const what =
      REPLIES[code] ??
      (CERTIFICATE_CODE.test(code)
        ? `has a certificate that is not trusted (${code}): redisCaFile names its authority`
        : isNetworkCode(code)
          ? `cannot be reached (${code})`
          : `refuses (${code})`);
    super(`Redis at ${server} ${what}${detail ? `. ${detail}` : ""}`);
    this.name = "RedisFailure";
    this.sentence = `Redis ${what}.`;
  }

  /** Whether the server replied at all. If so, an immediate retry will probably get the same refusal. */
  get isReply(): boolean {
    return !/^(TIMEOUT|CLOSED|TLS_CLOSED)$/.test(this.code) && !isNetworkCode(this.code);
  }

  /** Whether this says only that a connection has ended or stayed silent, which has many causes. */
  get isVague(): boolean {
    return /^(TIMEOUT|CLOSED|ECONNRESET|EPIPE|ETIMEDOUT|EPROTO)$/.test(this.code);
  }

  /** Whether the keys are moving to another server, or have just moved. Such a failure is transient. */
  get isMove(): boolean {
    return /^(ASK|TRYAGAIN|MOVED|NEW_PRIMARY)$/.test(this.code);
  }
}

/** How OpenSSL and Node name what is wrong with a server's certificate. */
const CERTIFICATE_CODE = /CERT|^UNABLE_TO_|_SIGNATURE|_CRL/;

const isNetworkCode = (code: string): boolean => /^E[A-Z_]+$/.test(code) && !/^(ERR$|ERR_TLS_|EXECABORT$)/.test(code);

/** The alerts with which a server ends a TLS handshake, as the codes of OpenSSL name them. */
const TLS_ALERTS = [
  [/_ALERT_CERTIFICATE_REQUIRED$/, "CLIENT_CERT_MISSING"],
  [/_ALERT_(UNKNOWN_CA|DECRYPT_ERROR|\w*CERTIFICATE\w*)$/, "CLIENT_CERT_REFUSED"],
  [/_ALERT_(HANDSHAKE_FAILURE|PROTOCOL_VERSION|INSUFFICIENT_SECURITY)$/, "TLS_REFUSED"],
] as const;
/** A certificate may have hundreds of names. */
const NAMES_CHARS_MAX = 300;

const KNOWN = new RegExp(`(?:^|[ :-])(${Object.keys(REPLIES).join("|")}) `);
/** What Redis 6.2 and 7 reply when a script lacks a right; such replies do not begin with NOPERM. */
const NO_RIGHT = /ACL failure in script|can't (run this command|access at least one of the keys|publish to the)/;

/** Finds out why the server refused, from an error of the Redis client. */
export function redisFailure(server: RedisServer, error: unknown): RedisFailure {
  if (error instanceof RedisFailure) return error;
  const { message, code, cert } = error as NodeJS.ErrnoException & { cert?: { subjectaltname?: string } };
  const text = String(message ?? error);
  if (/timed out|^Socket timeout/i.test(text)) return new RedisFailure(server, "TIMEOUT");
  if (String(code).startsWith("ERR_SSL_"))
    return new RedisFailure(server, TLS_ALERTS.find(([alert]) => alert.test(String(code)))?.[1] ?? "EPROTO");
  const names = cert?.subjectaltname && `The certificate is for ${cert.subjectaltname.slice(0, NAMES_CHARS_MAX)}`;
  if (typeof code === "string" && /^[A-Z_]+$/.test(code)) return new RedisFailure(server, code, names);
  if (/^ERR max number of clients/.test(text)) return new RedisFailure(server, "MAX_CLIENTS");
  if (/^ERR (DB index is out of range|SELECT is not allowed)/.test(text))
    return new RedisFailure(server, "NO_DATABASE");
  if (NO_RIGHT.test(text)) return new RedisFailure(server, "NOPERM");
  const known = KNOWN.exec(text)?.[1];
  const first = /^[A-Z]{2,20}(?= )/.exec(text)?.[0];
  return new RedisFailure(server, known ?? first ?? "CLOSED");
}

/** Finds the RedisFailure in `cause` or its chain of causes. */
export function redisFailureIn(cause: unknown): RedisFailure | undefined {
  for (let at = cause; at instanceof Error; at = at.cause) if (at instanceof RedisFailure) return at;
  return undefined;
}

/**
 * The retry delay of a replica that may be cut off from Redis. A balancer sends its callers back to it until the
 * replica has noticed that, and two health checks have failed. A client's five attempts must outlast both. A client
 * that knows another replica does not wait.
 */
export const BALANCER_RETRY_MS = 2_500;
const RETRY_MS = 500;
/** The failures of a server that restarts. Its host can be reached. */
const RESTART_CODE = /^(CLOSED|TLS_CLOSED|ECONNREFUSED|ECONNRESET|EPIPE|ENOENT)$/;

export const retryAfterMsOf = (failure: RedisFailure | undefined): number =>
  !failure || failure.isReply || RESTART_CODE.test(failure.code) ? RETRY_MS : BALANCER_RETRY_MS;
