import { fc } from "../support/properties.js";

/** The parts of each secret. The first can pass for a port, and the others for a host, a path or an option. */
const PARTS = ["54321", "kq3troub", "xw9horse", "zv7staple"] as const;
export const LEAK = new RegExp(`(?<![\\w.])${PARTS[0]}(?!\\w)|${PARTS.slice(1).join("|")}`, "i");

/** A secret whose parts are joined by characters that have a meaning in a URL, a list or YAML. */
export const secrets = fc
  .tuple(
    fc.subarray([...PARTS], { minLength: 2 }),
    fc.array(fc.constantFrom(..."/?#@,,%:&=;\\ \"'[]{|"), { minLength: 3 }),
  )
  .map(([parts, signs]) => parts.map((part, at) => (at > 0 ? signs[at - 1] : "") + part).join(""));

/** URLs of `host` with a secret as the password, behind each of `schemes` and its usual typing mistakes. */
const withLogin = (schemes: readonly string[], host: string, ends: readonly string[]) =>
  fc
    .tuple(
      fc.constantFrom(...schemes),
      fc.constantFrom("://", "://", "://", ":/", "//", ":///"),
      fc.constantFrom("", "me"),
      secrets,
      fc.constantFrom(...ends),
    )
    .map(([scheme, slashes, user, secret, end]) => `${scheme}${slashes}${user}:${secret}@${host}${end}`);

const endingInSecret = (...starts: string[]) =>
  fc.tuple(fc.constantFrom(...starts), secrets).map(([start, secret]) => start + secret);

export const redisUrls = (host: string) =>
  fc.oneof(
    withLogin(["redis", "rediss", "http", ""], host, ["", "/2", ":x", " "]),
    withLogin(["redis+sentinel", "redis+cluster"], host, ["", "/main"]),
    endingInSecret(
      ...["?", "&", ";", ","].map((sign) => `redis://${host}${sign}password=`),
      ...["?", "&"].map((sign) => `redis+sentinel://${host}/main${sign}sentinelPassword=`),
    ),
  );

export const mirrorUrls = (host: string) =>
  fc.oneof(
    withLogin(["s3", "https", "s3://bucket?endpoint=http"], host, ["", "/prefix"]),
    endingInSecret("s3://bucket/prefix?secretAccessKey=", "s3://bucket/prefix&secretAccessKey="),
  );

export const proxyUrls = (host: string) => withLogin(["http", "socks5", ""], host, ["", "/", ":x"]);

export const webhookUrls = (host: string) =>
  fc.oneof(
    withLogin(["https", "htps"], host, ["/hook"]),
    endingInSecret(`http://${host}/hook/`, `http:${host}:x/?token=`),
  );
