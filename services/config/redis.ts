/** The settings that say where Redis is, and how a replica logs in there. */
import { z } from "zod";
import { groupOf, isTlsUrl, problemOfRedisUrl, problemOfRedisUrls, withHostsJoined } from "../errors/index.js";
import { file, list, text } from "./fields.js";

export const redisSettings = {
  redisUrls: list
    .overwrite(withHostsJoined)
    .default(["redis://127.0.0.1:6379"])
    .refine(
      (urls) => urls.length % 2 === 1,
      "must be an odd number of servers: an even one splits its vote. Write a comma in a password as %2C",
    )
    .describe(
      "Independent Redis servers that vote on leases: 1, 3 or 5. `redis+sentinel://HOST,HOST/NAME` names one by its sentinels, and `redis+cluster://HOST,HOST` a cluster. `rediss` in place of `redis` speaks TLS.",
    ),
  indexUrl: z
    .string()
    .optional()
    .describe(
      "The Redis server that holds the index, in any form of `redisUrls`. When not set, the index begins on the first of `redisUrls`, and moves to another one when its server fails.",
    ),
  redisUser: text("The user at all Redis servers, in place of one in the URLs."),
  redisPasswordFile: file(
    "A file with the password at all Redis servers. After a change, new connections take the new one.",
  ),
  redisSentinelUser: text("The user at all sentinels, which have users of their own."),
  redisSentinelPasswordFile: file(
    "A file with the password at all sentinels. After a change, new connections take the new one.",
  ),
  redisCaFile: file("The authorities, in PEM, that may vouch for Redis servers. When not set, those that Node trusts."),
  redisCertFile: file("The certificate, in PEM, that a replica shows to Redis servers."),
  redisKeyFile: file("The private key of `redisCertFile`, in PEM, without a passphrase."),
};

export type RedisSettings = z.infer<z.ZodObject<typeof redisSettings>>;

/**
 * Finds settings that are valid alone but conflict with each other. Returns pairs of the setting to correct and a
 * message.
 */
export function redisProblems(settings: RedisSettings): [keyof RedisSettings, string][] {
  const { redisUrls, indexUrl, redisUser, redisPasswordFile, redisCaFile, redisCertFile, redisKeyFile } = settings;
  const urls = [...redisUrls, ...(indexUrl === undefined ? [] : [indexUrl])];
  const problems: [keyof RedisSettings, string][] = [];
  for (const [at, url] of urls.entries()) {
    const problem = problemOfRedisUrl(url);
    if (problem) problems.push([at < redisUrls.length ? "redisUrls" : "indexUrl", problem]);
  }
  const ofList = problemOfRedisUrls(redisUrls);
  if (ofList) problems.push(["redisUrls", ofList]);
  const sentinels = urls
    .flatMap((url) => (problemOfRedisUrl(url) ? [] : (groupOf(url) ?? [])))
    .filter((each) => each.name);
  if (settings.redisSentinelUser && !settings.redisSentinelPasswordFile)
    problems.push(["redisSentinelPasswordFile", "is missing: it has redisSentinelUser's password"]);
  if (settings.redisSentinelPasswordFile && sentinels.length === 0 && problems.length === 0)
    problems.push([
      "redisUrls",
      "must begin with redis+sentinel:// to ask sentinels, which redisSentinelPasswordFile is for",
    ]);
  if (settings.redisSentinelPasswordFile && sentinels.some(({ sentinel }) => sentinel.user || sentinel.password))
    problems.push(["redisUrls", "must hold no sentinelUser and sentinelPassword beside redisSentinelPasswordFile"]);
  if (redisUser && !redisPasswordFile) problems.push(["redisPasswordFile", "is missing: it has redisUser's password"]);
  if (redisPasswordFile && urls.some((url) => url.includes("@")))
    problems.push(["redisUrls", "must hold no user and password beside redisPasswordFile"]);
  if (redisCertFile && !redisKeyFile) problems.push(["redisKeyFile", "is missing: it has the key of redisCertFile"]);
  if (!redisCertFile && redisKeyFile)
    problems.push(["redisCertFile", "is missing: it has the certificate of redisKeyFile"]);
  if ((redisCaFile || redisCertFile) && !urls.some(isTlsUrl))
    problems.push(["redisUrls", "must begin with rediss:// to speak TLS, which the given certificates are for"]);
  return problems;
}
