import { isIP, Socket } from "node:net";
import { type ConnectionOptions, checkServerIdentity } from "node:tls";
import { AbstractConnector, Redis, type RedisOptions } from "ioredis";
import type { RedisLogin } from "../access/redis-login.js";
import { trusting } from "../config/pem.js";
import { groupOf, isTlsUrl, type RedisCredentials, type RedisGroup, redisServer } from "../errors/index.js";
import { Primary } from "./primary.js";

export type Connect = (url: string, options: RedisOptions) => Redis;

/** A frozen server must cost one timeout, not a hang: no queue, no resending, no retries inside the client. */
export const failingFast = (commandTimeout: number): RedisOptions => ({
  commandTimeout,
  enableOfflineQueue: false,
  maxRetriesPerRequest: 0,
  autoResendUnfulfilledCommands: false,
  retryStrategy: (attempt) => Math.min(50 * attempt, 1000),
});

/** How long a socket may take to close in order: the default of ioredis. */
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
      // Only what is set: an undefined option would hide that of the URL.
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
 * Node sends no server name (SNI) by itself, and a router in front of Redis may need it. An IP address is not valid as
 * SNI.
 */
function tlsFor(host: string | undefined, { ca, pair }: RedisLogin): ConnectionOptions {
  return { ...(host && !isIP(host) && { servername: host }), ...(ca && { ca: trusting(ca) }), ...pair };
}

/**
 * Sentinels and nodes name each other by IP address unless told otherwise, and certificates seldom have those. So a
 * certificate for a name in the URL is accepted as well.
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

    // A connector that throws ends its client for good. After a destroyed socket the client reports `firstError` and
    // tries again.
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
