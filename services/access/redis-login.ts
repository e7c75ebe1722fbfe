import { NamedFileError, type NamedFiles, type Reloaded } from "../config/named-files.js";
import { type KeyPair, readAuthorities, readPair } from "../config/pem.js";
import type { RedisSettings } from "../config/redis.js";
import type { RedisCredentials } from "../errors/index.js";

/** The credentials and trusted CAs for connections to Redis. Missing credentials are taken from the URLs. */
export interface RedisLogin extends RedisCredentials {
  readonly sentinel?: RedisCredentials;
  readonly ca?: Buffer | undefined;
  readonly pair?: KeyPair | undefined;
}

/** Reads the secrets for Redis. Throws NamedFileError. */
export function openRedisLogin(settings: Partial<RedisSettings>, files: NamedFiles): Promise<Reloaded<RedisLogin>> {
  const { redisUser: user, redisCaFile, redisCertFile, redisKeyFile = "" } = settings;
  return files.open<RedisLogin>("redisPasswordFile", async (read, inUse) => {
    const passwordIn = async (setting: "redisPasswordFile" | "redisSentinelPasswordFile") => {
      const file = settings[setting];
      const password = file && (await read(setting, file)).toString().trimEnd();
      if (password === "") throw new NamedFileError(setting, `${file} is empty`);
      return password;
    };
    return {
      user,
      password: await passwordIn("redisPasswordFile"),
      sentinel: { user: settings.redisSentinelUser, password: await passwordIn("redisSentinelPasswordFile") },
      ca: redisCaFile === undefined ? undefined : await readAuthorities(read, ["redisCaFile", redisCaFile]),
      pair:
        redisCertFile === undefined
          ? undefined
          : await readPair(read, ["redisCertFile", redisCertFile], ["redisKeyFile", redisKeyFile], inUse?.pair),
    };
  });
}
