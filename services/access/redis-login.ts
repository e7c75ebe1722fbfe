import { NamedFileError, type NamedFiles, type Reloaded } from "../config/named-files.js";
import { type KeyPair, readAuthorities, readPair } from "../config/pem.js";

export interface RedisLoginSettings {
  readonly redisUser?: string | undefined;
  readonly redisPasswordFile?: string | undefined;
  readonly redisCaFile?: string | undefined;
  readonly redisCertFile?: string | undefined;
  readonly redisKeyFile?: string | undefined;
}

/** What a replica shows to Redis servers, and whom it trusts there. Missing fields are those of the URLs. */
export interface RedisLogin {
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  readonly ca?: Buffer | undefined;
  readonly pair?: KeyPair | undefined;
}

/** Reads the secrets for Redis. Throws NamedFileError. */
export function openRedisLogin(settings: RedisLoginSettings, files: NamedFiles): Promise<Reloaded<RedisLogin>> {
  const { redisUser: user, redisPasswordFile, redisCaFile, redisCertFile, redisKeyFile = "" } = settings;
  return files.open<RedisLogin>("redisPasswordFile", async (read, inUse) => {
    const password = redisPasswordFile && (await read("redisPasswordFile", redisPasswordFile)).toString().trimEnd();
    if (password === "") throw new NamedFileError("redisPasswordFile", `${redisPasswordFile} is empty`);
    return {
      user,
      password,
      ca: redisCaFile === undefined ? undefined : await readAuthorities(read, ["redisCaFile", redisCaFile]),
      pair:
        redisCertFile === undefined
          ? undefined
          : await readPair(read, ["redisCertFile", redisCertFile], ["redisKeyFile", redisKeyFile], inUse?.pair),
    };
  });
}
