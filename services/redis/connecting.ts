import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { Redis, type RedisOptions } from "ioredis";
import type { RedisLogin } from "../access/redis-login.js";
import { trusting } from "../config/pem.js";

export type Connect = (url: string, options: RedisOptions) => Redis;

/** Connects with the present user, password and certificates. Each reconnection takes those that are present then. */
export function connectAs(login: () => RedisLogin): Connect {
  return (url, options) => {
    const client = new Redis(url, { ...options, ...credentialsFor(url, login()) });
    client.on("reconnecting", () => Object.assign(client.options, credentialsFor(url, login())));
    return client;
  };
}

/** Only what is set: an undefined option would hide that of the URL. */
function credentialsFor(url: string, login: RedisLogin): RedisOptions {
  const { user, password } = login;
  return {
    ...(user === undefined ? {} : { username: user }),
    ...(password === undefined ? {} : { password }),
    ...(url.startsWith("rediss:") ? { tls: tlsFor(url, login) } : {}),
  };
}

/** Node sends no server name (SNI) by itself, and a router in front of Redis may need it. An address is no such name. */
function tlsFor(url: string, { ca, pair }: RedisLogin): ConnectionOptions {
  const host = URL.parse(url)?.hostname.replace(/^\[|\]$/g, "");
  return { ...(host && !isIP(host) && { servername: host }), ...(ca && { ca: trusting(ca) }), ...pair };
}
