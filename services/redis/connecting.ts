import { Redis, type RedisOptions } from "ioredis";
import type { RedisLogin } from "../access/redis-login.js";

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
function credentialsFor(url: string, { user, password, ca, pair }: RedisLogin): RedisOptions {
  return {
    ...(user === undefined ? {} : { username: user }),
    ...(password === undefined ? {} : { password }),
    ...(url.startsWith("rediss:") && (ca || pair) ? { tls: { ...(ca ? { ca } : {}), ...pair } } : {}),
  };
}
