import { randomUUID } from "node:crypto";
import type { Redis } from "ioredis";
import { isGroupUrl, RedisFailure, type RedisServer, redisFailure, redisServer } from "../errors/index.js";
import { asHint } from "../model/async/hint.js";
import type { Connect } from "./connecting.js";
import { Diagnosis } from "./diagnosis.js";

/** The oldest Redis version that has all commands that Safefile uses. */
const VERSION_MIN = [6, 2] as const;
/** The rights that docs/reference/redis.md tells operators to grant. */
const RIGHTS =
  "~safefile:* resetchannels &safefile:* -@all +@read +@write +@pubsub +@connection -@dangerous +eval +evalsha +info +time";
const ANOTHER = "Allow that on the server, or use another one: docs/production.md says which servers work.";

/** Failures that are not transient. */
const NEEDS_OPERATOR =
  /^(WRONGPASS|NOAUTH|DENIED|NOPROTO|CROSSSLOT|NO_SENTINEL|NO_SUCH_PRIMARY|SENTINEL_LOGIN|NO_CLUSTER|CLUSTER_RIGHTS|NO_DATABASE)$/;

/**
 * A Lua script that tries every command that the service's scripts need, on a temporary key. It returns the commands
 * that failed, each with its error reply. ZUNIONSTORE is not tested, because the service uses it only to save memory,
 * and works without it.
 */
const PROBE = `
local key, failed = KEYS[1], {}
local function note(what, answer)
  if type(answer) == 'table' and answer.err then failed[#failed + 1] = { what, answer.err } end
end
local function try(...) note((...), redis.pcall(...)) end
local function has(what, call) if not pcall(call) then note(what, { err = 'ERR missing' }) end end
has('cjson.decode', function() return cjson.decode('1') end)
has('redis.sha1hex', function() return redis.sha1hex('') end)
try('TIME')
try('EXISTS', key) try('GET', key) try('PTTL', key)
try('SET', key, '1', 'PX', 1000) try('DEL', key)
try('HSET', key, 'a', '1') try('HINCRBY', key, 'a', 1) try('HGET', key, 'a') try('HMGET', key, 'a') try('HGETALL', key)
try('HKEYS', key) try('HLEN', key) try('HDEL', key, 'a') try('UNLINK', key)
try('ZADD', key, 0, 'a') try('ZINCRBY', key, 0, 'a') try('ZSCORE', key, 'a') try('ZCARD', key) try('ZRANGE', key, 0, 0)
try('ZRANGEBYLEX', key, '-', '+') try('ZRANGEBYSCORE', key, 0, 0) try('ZREM', key, 'a')
try('SADD', key, 'a') try('SCARD', key) try('SRANDMEMBER', key, 1) try('SREM', key, 'a')
try('XADD', key, '*', 'a', 'a') try('XREVRANGE', key, '+', '-') try('XTRIM', key, 'MAXLEN', 0) try('DEL', key)
try('PUBLISH', key, '')
if #failed == 0 then note('keys that the call does not declare', redis.pcall('EXISTS', key .. ':other')) end
return failed`;

/** Thrown when an operator has to change something before this server can be used. The message says what. */
export class RedisSettingError extends Error {}

/** The settings of a server. They are read from INFO, so that the Redis user needs no permission for CONFIG. */
export interface ServerSettings {
  readonly version: string;
  readonly policy: string;
  readonly isReplica: boolean;
  readonly isSentinel: boolean;
  /** The `run_id` of the Redis process. */
  readonly run: string;
}

/** Parses the answer to INFO. */
export function settingsOf(info: unknown): ServerSettings {
  const fields = new Map(
    String(info)
      .split(/\r?\n/)
      .map((line) => [line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 1)] as const),
  );
  return {
    version: fields.get("redis_version") ?? "",
    policy: fields.get("maxmemory_policy") ?? "",
    isReplica: fields.get("role") === "slave",
    isSentinel: (fields.get("redis_mode") ?? fields.get("server_mode")) === "sentinel",
    run: fields.get("run_id") ?? "",
  };
}

/** Whether a server whose memory is full may evict any key, and not only those with an expiry. */
export const isEvicting = (policy: string): boolean => policy.startsWith("allkeys-");

/**
 * Checks whether a server can be used, before anything relies on it. Throws RedisSettingError for what an operator has
 * to change, and RedisFailure for transient failures. Returns the `run_id` of the server.
 */
export async function examine(url: string, volumeId: string, timeoutMs: number, connect: Connect): Promise<string> {
  const server = redisServer(url);
  const client = connect(url, {
    lazyConnect: true,
    enableReadyCheck: false,
    connectTimeout: timeoutMs,
    commandTimeout: timeoutMs,
    maxRetriesPerRequest: 0,
    retryStrategy: () => null,
  });
  let refused: RedisFailure | undefined;
  client.on("error", (error) => {
    // A clear error is often followed by a vague one, as the connection ends.
    if (!refused || refused.isVague) refused = redisFailure(server, error);
  });
  let isConnected = false;
  try {
    await client.connect();
    if (refused?.code === "NO_DATABASE") throw refused;
    [isConnected, refused] = [true, undefined];
    return await examineOver(client, server, `safefile:{${volumeId}}:`);
  } catch (error) {
    if (error instanceof RedisSettingError) throw error;
    const seen = refused ?? redisFailure(server, error);
    const failure = (seen.isVague && !isConnected && (await asHint(Diagnosis.of(client)))) || seen;
    if (NEEDS_OPERATOR.test(failure.code) || (failure.code === "MOVED" && !isGroupUrl(url)))
      throw new RedisSettingError(`${failure.message}.`);
    throw failure;
  } finally {
    client.disconnect();
  }
}

async function examineOver(client: Redis, server: RedisServer, prefix: string): Promise<string> {
  const missing: string[] = [];
  const attempt = async (right: string, call: () => Promise<unknown>): Promise<unknown> => {
    try {
      return await call();
    } catch (error) {
      const { code } = redisFailure(server, error);
      if (code === "NOSCRIPT" || code === "WRONGTYPE" || code === "OOM") return undefined; // the user may call it
      if (/^ERR unknown command/.test((error as Error).message))
        throw new RedisSettingError(
          `Redis at ${server} does not know the command ${right.slice(1).toUpperCase()}, which Safefile needs. ${ANOTHER}`,
        );
      if (code !== "NOPERM") throw error;
      missing.push(rightIn(String(error), right));
      return undefined;
    }
  };
  const info = await attempt("+info", () => client.info());
  if (info !== undefined) {
    const { version, policy, isReplica, isSentinel } = settingsOf(info);
    if (isSentinel) throw new RedisSettingError(`${new RedisFailure(server, "IS_SENTINEL").message}.`);
    if (isOlder(version))
      throw new RedisSettingError(`Redis at ${server} is version ${version}; Safefile needs 6.2 or newer.`);
    if (isEvicting(policy)) throw new RedisSettingError(`${new RedisFailure(server, "EVICTS").message}.`);
    if (isReplica) throw redisFailure(server, new Error("READONLY "));
  }
  // A SELECT of a new connection that fails for another cause, such as a missing right, does not end it.
  const { db } = client.options;
  if (db)
    await attempt("+select", () => client.select(db)).catch((error: unknown) => {
      throw redisFailure(server, error).code === "ERR" ? new RedisFailure(server, "NO_DATABASE") : error;
    });
  const key = `${prefix}probe:${randomUUID()}`; // unique, since replicas may start together
  await attempt("+evalsha", () => client.evalsha("0".repeat(40), 1, key));
  const inScripts = await attempt("+eval", () => client.eval(PROBE, 1, key));
  const refused = new Set<string>();
  for (const [what, reply] of (inScripts ?? []) as [string, string][]) {
    const { code } = redisFailure(server, new Error(reply));
    if (code === "NOPERM") missing.push(rightIn(reply, `+${what.toLowerCase()}`));
    // A generic error means that this server does not allow the command in scripts. Its code is "ERR", or "CLOSED" for
    // Redis 6.2, whose replies lack a code and so get the default of `redisFailure`. Other errors are transient and are
    // ignored, such as those of a full server or of a cluster that is moving keys.
    else if (["ERR", "CLOSED"].includes(code) && !/cluster|non local key/i.test(reply)) refused.add(what);
  }
  if (refused.size > 0)
    throw new RedisSettingError(
      `Redis at ${server} refuses within Lua scripts what Safefile needs there: ${[...refused].join(", ")}. ${ANOTHER}`,
    );
  await attempt("+get", () => client.get(key));
  await attempt("+set", () => client.set(key, "1", "PX", 1));
  await attempt("+hget", () => client.hget(key, "a"));
  await attempt("+hmget", () => client.hmget(key, "a"));
  await attempt("+scan", () => client.scan(0, "MATCH", key, "COUNT", 1));
  await attempt("+ping", () => client.ping());
  await attempt("+xread", () => client.xread("COUNT", 1, "STREAMS", key, "0"));
  await attempt("+publish", () => client.publish(`${prefix}lock:c`, ""));
  await attempt("+subscribe", () => client.subscribe(`${prefix}lock:c`));
  await attempt("+unsubscribe", () => client.unsubscribe(`${prefix}lock:c`));
  if (missing.length === 0) return settingsOf(info).run;
  const rights = [...new Set(missing)].join(" ");
  throw new RedisSettingError(
    `Redis at ${server} does not give this user all that Safefile needs; it lacks: ${rights}. Give it these rights: ${RIGHTS}`,
  );
}

/** The right that is missing: the reply says whether the command, a key or a channel was refused. */
function rightIn(reply: string, right: string): string {
  if (/\bkeys?\b/.test(reply)) return "~safefile:*";
  return /\bchannels?\b/.test(reply) ? "&safefile:*" : right;
}

function isOlder(version: string): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [majorMin, minorMin] = VERSION_MIN;
  return version !== "" && (major < majorMin || (major === majorMin && minor < minorMin));
}
