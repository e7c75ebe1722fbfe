import { uuidTimeOf } from "../../services/index/redis/recent-requests.js";
import { CHUNK } from "../../services/index/redis/scripts.js";
import type { FakeRedis } from "./fake-redis.js";

type Script = (redis: FakeRedis, prefix: string, args: (string | Buffer)[]) => unknown;

export const text = (value: unknown): string => (Buffer.isBuffer(value) ? value.toString("latin1") : String(value));

const holds = (redis: FakeRedis, prefix: string, claim: unknown): boolean =>
  redis.get(`${prefix}rebuilder`) === text(claim);

const isBounded = (redis: FakeRedis, prefix: string): boolean => redis.hget(`${prefix}counts`, "bytes") !== null;
/** Each chunk counts as one byte. */
const sizeOf = (redis: FakeRedis, prefix: string): number => redis.members(`${prefix}ages`).length;
const chunkOf = (revision: unknown, path: unknown): string => `${Math.floor(Number(revision) / CHUNK)} ${text(path)}`;
const headOf = (redis: FakeRedis, file: string): number => Number.parseInt(redis.hget(file, "h") ?? "0", 10);

/** Simulations watch no files, so the log of changes is left out. */
const announce: Script = (redis, prefix, [changesKeptMax, incarnation, ...rest]) => {
  const [expected = 0, batch = 0, sequence = 0, _periodMs, requests = 0] = rest.splice(0, 5).map(Number);
  for (let each = 0; each < requests; each++) {
    const [request, operation, _packed, expiresAtMs] = rest.splice(0, 4).map(text);
    redis.set(`${prefix}r:${request}`, operation as string, Number(expiresAtMs) - Date.now());
    const stamp = uuidTimeOf(request?.slice(-36) ?? "") ?? 0;
    if (stamp > Number(redis.hget(`${prefix}counts`, "stamp"))) redis.hset(`${prefix}counts`, "stamp", String(stamp));
  }
  const isWhole = redis.get(`${prefix}ready`) !== null;
  const hasBudget = isBounded(redis, prefix);
  const behind: number[] = [];
  for (let at = 0; rest.length > 0; at++) {
    const [hash, path, first, last, operation, packed] = rest.splice(0, 7);
    const file = `${prefix}f:${text(hash)}`;
    const isNew = text(redis.hash(file)?.get(text(last))) !== text(packed);
    const head = hasBudget && Number(changesKeptMax) > 0 && Number(first) === 1 && isNew ? 0 : headOf(redis, file);
    for (const revision of [first, last]) {
      redis.hset(file, text(revision), packed as Buffer);
      if (hasBudget) redis.zadd(`${prefix}ages`, chunkOf(revision, path));
    }
    redis.hset(file, "p", text(path));
    if (head < Number(last) && (!isWhole || head >= Number(first) - 1))
      redis.hset(file, "h", `${text(last)} ${text(operation)}`);
    else if (hasBudget && head < Number(last)) behind.push(at);
    redis.zadd(`${prefix}paths`, text(path));
  }
  const own = text(incarnation);
  if (own === "") return [-1, ...behind];
  const key = `${prefix}watermarks`;
  const batches = Number(redis.hget(key, `${own} batches`) ?? 0);
  const watermark = Number(redis.hget(key, own) ?? 0);
  if (batches < expected) return [watermark, ...behind];
  if (batches < batch) redis.hset(key, `${own} batches`, String(batch));
  if (watermark < sequence) redis.hset(key, own, String(sequence));
  return [-1, ...behind];
};

const release: Script = (redis, prefix, args) => {
  while (args.length > 0) {
    const [hash, path, first, last] = args.splice(0, 4).map(text);
    const file = `${prefix}f:${hash}`;
    const fields = (redis.hash(file) ?? new Map()) as Map<string, Buffer>;
    for (let revision = Number(first); revision <= Number(last); revision++) fields.delete(String(revision));
    if (!isBounded(redis, prefix)) continue;
    const left = [...fields.keys()].filter((field) => /^\d+$/.test(field));
    const chunk = chunkOf(first, path);
    if (!left.some((revision) => chunkOf(revision, path) === chunk)) redis.zrem(`${prefix}ages`, chunk);
    if (left.length > 0) continue;
    redis.del(file);
    redis.zrem(`${prefix}paths`, text(path));
  }
  return sizeOf(redis, prefix);
};

const bridge: Script = (redis, prefix, [generation, ...rest]) => {
  if (Number(redis.hget(`${prefix}counts`, "covered") ?? -1) < Number(generation)) return 0;
  while (rest.length > 0) {
    const [hash, first, last = "", operation, floor] = rest.splice(0, 5).map(text);
    const file = `${prefix}f:${hash}`;
    const head = headOf(redis, file);
    if (redis.hash(file)?.has(last) && head < Number(last) && Math.max(head, Number(floor)) >= Number(first) - 1)
      redis.hset(file, "h", `${last} ${operation}`);
  }
  return 1;
};

/**
 * The scripts of services/index/redis, by the SHA-1 of their text. A changed script must be taught to this fake. It
 * neither evicts nor counts keys, so request ids have their own keys, and an index that exists is complete.
 */
export const SCRIPTS: Readonly<Record<string, Script>> = {
  // LOOK_UP
  "14d58c83a47114b86914b4e202e19ce49f0c3e65": (redis, prefix, keys) => [
    redis.get(`${prefix}ready`),
    ...keys.map(text).map((key) => (key.startsWith("r") ? redis.get(prefix + key) : redis.hget(prefix + key, "h"))),
    redis.hget(`${prefix}counts`, "stamp") ?? "0",
    redis.hget(`${prefix}counts`, "covered"),
  ],
  // TELL_GAP. This fake keeps no log of changes.
  "347369968d50d552b706770dbb7df1a8a9f30786": () => 0,
  // TELL
  "85eee13b8604e82377a5afc94372e5207480e9c9": () => 0,
  // READY
  ceb2a436ba22113cee1b931c0ba989cb16a0f284: (redis, prefix) => redis.get(`${prefix}ready`),
  // PATHS
  "936c3101ce3ba5e54d25b23c95734ce088c2dc73": (redis, prefix, [from, to, count]) =>
    redis.get(`${prefix}ready`) === null ? null : redis.range(`${prefix}paths`, text(from), text(to), Number(count)),
  // ANNOUNCE
  c7c9fc84040c2c15272b5a3cced87cccb137b4f4: announce,
  // CLAIM_REBUILD
  "4b3e3df2aa87b3e76d39361d9efb25f26371585d": (redis, prefix, [claim, ms]) => {
    if (redis.get(`${prefix}rebuilder`) !== null) return 0;
    redis.set(`${prefix}rebuilder`, text(claim), Number(ms));
    return 1;
  },
  // FORGET
  "9005404fbfb328a08997c6da3c9606bb7e60aeba": (redis, prefix, [claim, ...keys]) => {
    if (!holds(redis, prefix, claim)) return 0;
    for (const key of keys.map(text)) {
      redis.del(key);
      if (key !== `${prefix}counts`) continue;
      redis.hset(key, "bytes", "0");
      redis.hset(key, "refill", "1");
    }
    return 1;
  },
  // RENEW_REBUILD
  afb18c3c095e85786af9d7d9294b546246478bd4: (redis, prefix, [claim, ms]) =>
    holds(redis, prefix, claim) && redis.expire(`${prefix}rebuilder`, Number(ms)) ? 1 : 0,
  // END_REBUILD
  "062fe4b0f09662958cb94cf8dd14321c7b4836e5": (redis, prefix, [claim, built]) => {
    if (!holds(redis, prefix, claim)) return 0;
    redis.set(`${prefix}ready`, text(built));
    redis.del(`${prefix}rebuilder`);
    return 1;
  },
  // TEND
  "1eaf3299ce3f81b0e34b5c18a2f6b222617fe9ea": (redis, prefix) => [
    redis.get(`${prefix}ready`),
    isBounded(redis, prefix) ? sizeOf(redis, prefix) : null,
    Number(redis.hget(`${prefix}counts`, "refill")),
    Date.now(),
  ],
  // RELEASE
  "745078339cc25ece4c63f7ce340b59a220b3eddc": release,
  // COVER
  "7d369cc0caff21a985fe6c2e83a17918c5d1e554": (redis, prefix, [generation]) => {
    if (redis.get(`${prefix}ready`) === null) return 0;
    redis.hset(`${prefix}counts`, "covered", text(generation));
    return 1;
  },
  // BRIDGE
  b5c37a16f7daa76fce37bdb01f21b6996a11728f: bridge,
};
