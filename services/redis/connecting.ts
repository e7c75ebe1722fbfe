import { isIP, Socket } from "node:net";
import { type ConnectionOptions, checkServerIdentity } from "node:tls";
import { AbstractConnector, Redis, type RedisOptions } from "ioredis";
import type { RedisLogin } from "../access/redis-login.js";
import { trusting } from "../config/pem.js";
import { groupOf, isTlsUrl, type RedisCredentials, type RedisGroup, redisServer } from "../errors/index.js";
import { Primary } from "./primary.js";

export type Connect = (url: string, options: RedisOptions) => Redis;

/** How long a connection may stay silent after a command has timed out. Linux would keep it for a quarter of an hour. */
const SILENT_MS_MORE = 2_000;

/** After this long without an answer, a connection is made anew, with a new lookup of its name. */
export const silentMsMaxOf = (commandTimeoutMs: number): number => commandTimeoutMs + SILENT_MS_MORE;

/**
 * Client options that disable the offline queue, resending and command retries of ioredis. A command to a frozen server
 * then fails after one timeout, instead of hanging.
 */
export const failingFast = (commandTimeout: number): RedisOptions => ({
  commandTimeout,
  socketTimeout: silentMsMaxOf(commandTimeout),
  connectTimeout: silentMsMaxOf(commandTimeout),
  enableOfflineQueue: false,
  maxRetriesPerRequest: 0,
  autoResendUnfulfilledCommands: false,
  retryStrategy: (attempt) => Math.min(50 * attempt, 1000),
});

/** How long a socket may take to close gracefully. This is the default of ioredis. */
const DISCONNECT_MS = 2_000;

/**
 * Connects with the current user, password and certificates. Each reconnection reads them again.
 * `volumeId` is the hash tag of all keys, which decides the node in a cluster.
 */
export function connectAs(login: () => RedisLogin, volumeId: string): Connect {
  const primaries = new Map<string, Primary>();
  const primaryOf = (url: string, group: RedisGroup): Primary => {
    const primary =
      primaries.get(url) ??
      new Primary(group, redisServer(url), `safefile:{${volumeId}}:`, {
        credentials: () =>
          group.kind === "sentinel" ? either(login().sentinel ?? {}, group.sentinel) : either(login(), group),
        tls: (host) => (group.isTls ? tlsInGroup(host, group, login()) : undefined),
      });
    primaries.set(url, primary);
    return primary;
  };
  return (url, options) => {
    const group = groupOf(url);
    const present = (): RedisOptions => {
      const { user, password } = either(login(), group ?? {});
      const host = URL.parse(url)?.hostname.replace(/^\[|\]$/g, "");
      // Include only the options that are set. An undefined option would override the value from the URL.
      return {
        ...(user === undefined ? {} : { username: user }),
        ...(password === undefined ? {} : { password }),
        ...(isTlsUrl(url) ? { tls: tlsFor(host, login()) } : {}),
      };
    };
    const client = group
      ? new Redis({ ...options, ...present(), db: group.db, Connector: connectorTo(primaryOf(url, group)) })
      : new Redis(url, { ...options, ...present() });
    client.on("reconnecting", () => Object.assign(client.options, present()));
    return client;
  };
}

const either = (settings: RedisCredentials, url: RedisCredentials): RedisCredentials => ({
  user: settings.user ?? url.user,
  password: settings.password ?? url.password,
});

/**
 * Builds the TLS options. It sets the server name (SNI), which Node omits by default and a proxy in front of Redis may
 * need. An IP address is not valid as SNI, so it is not sent.
 */
function tlsFor(host: string | undefined, { ca, pair }: RedisLogin): ConnectionOptions {
  return { ...(host && !isIP(host) && { servername: host }), ...(ca && { ca: trusting(ca) }), ...pair };
}

/**
 * The TLS options for a Sentinel setup or a cluster. Their members announce each other by IP address by default, but
 * certificates seldom list IP addresses. So a certificate for any host name in the URL is accepted as well.
 */
function tlsInGroup(host: string, { seeds }: RedisGroup, login: RedisLogin): ConnectionOptions {
  const names = seeds.map((seed) => seed.host).filter((each) => !isIP(each));
  return {
    ...tlsFor(host, login),
    checkServerIdentity: (_, certificate) =>
      names.some((name) => !checkServerIdentity(name, certificate))
        ? undefined
        : checkServerIdentity(host, certificate),
  };
}

/** Makes ioredis take each of its sockets from `primary`. */
function connectorTo(primary: Primary): new (options: unknown) => AbstractConnector {
  return class extends AbstractConnector {
    constructor(private readonly options: unknown) {
      super(DISCONNECT_MS);
    }

    // Never throws, because ioredis would then stop reconnecting for good. On failure it returns a destroyed socket,
    // which makes ioredis report `firstError` and try again.
    async connect(): Promise<Socket> {
      this.connecting = true;
      Object.assign(this, { firstError: undefined, stream: undefined });
      try {
        const { socket, address } = await primary.open();
        Object.assign(this.options as RedisOptions, address); // for traces
        socket.once("error", (error) => Object.assign(this, { firstError: error }));
        this.stream = socket;
        if (this.connecting) return socket;
        socket.destroy();
      } catch (error) {
        this.firstError = error as Error;
      }
      return new Socket().destroy();
    }

    override check({ role }: { role?: string }): boolean {
      return role !== "slave";
    }
  };
}
