/** Each part of a URL of Redis is obeyed or refused, and a server has one vote under any number of URLs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../services/config/config.js";
import { parseRedisUrl } from "../../services/errors/index.js";
import { Leases } from "../../services/locks/leases/leases.js";
import { connectAs } from "../../services/redis/connecting.js";
import { examine, RedisSettingError } from "../../services/redis/examination.js";
import { Servers } from "../../services/redis/servers.js";
import { LIMITS } from "../locks/leases/servers.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";

const connect = () => connectAs(() => ({}), "volume");
const isRefusal = (message: RegExp) => (error: unknown) =>
  error instanceof RedisSettingError && message.test(error.message);

test("the URLs that providers hand out are read as they are meant", () => {
  const at = (host: string, port = 6379) => ({ endpoint: { host, port } });
  const usual = { kind: "single", isTls: false, db: 0, user: undefined, password: undefined };
  const amazon = "master.shop.ab12cd.use1.cache.amazonaws.com";
  const azure = "shop.redis.cache.windows.net";
  for (const [url, meant] of [
    [`${amazon}:6379`, at(amazon)],
    [`rediss://:a!b&c$d^e<f>@${amazon}:6379/0`, { ...at(amazon), isTls: true, password: "a!b&c$d^e<f>" }],
    [`rediss://:Ab+c%2Fd=@${azure}:6380`, { ...at(azure, 6380), isTls: true, password: "Ab+c/d=" }],
    [`redis://${azure}:6380?ssl=True&password=Ab=`, { ...at(azure, 6380), isTls: true, password: "Ab=" }],
    ["rediss://10.0.0.5:6378/", { ...at("10.0.0.5", 6378), isTls: true }],
    [
      "rediss://default:p@a-1.upstash.io:6379?ssl_cert_reqs=required",
      { ...at("a-1.upstash.io"), isTls: true, user: "default", password: "p" },
    ],
    ["redis://redis.railway.internal:6379?family=0", at("redis.railway.internal")],
    ["redis://fly-a.upstash.io/?family=6", { endpoint: { host: "fly-a.upstash.io", port: 6379, family: 6 } }],
    ["REDISS://a", { ...at("a"), isTls: true }],
    ["redis://a?tls=false", at("a")],
    ["redis://me:p@ss@[::1]:1/2?db=2", { ...at("::1", 1), db: 2, user: "me", password: "p@ss" }],
  ] as const) {
    assert.deepEqual(loadConfig({ SAFEFILE_REDIS_URLS: url }).redisUrls, [url]);
    assert.deepEqual(parseRedisUrl(url), { ...usual, connectionName: undefined, ...meant }, url);
  }
});

test("a part that would not be obeyed is refused with the name of the setting, and without the password", () => {
  const refuses = (env: Record<string, string>, message: string) =>
    assert.throws(
      () => loadConfig(env),
      (error: Error) => new RegExp(`^${message}[^\n]*$`).test(error.message) && !error.message.includes("secret"),
      JSON.stringify(env),
    );
  for (const [url, message] of [
    ["redis://:secret@a?keyPrefix=shop:", "keyPrefix"],
    ["/run/redis.sock?keyPrefix=shop:", "keyPrefix"],
    ["redis://a?commandTimeout=1", "no options but"],
    ["redis://a?password=my&secret", "no options but"],
    ["rediss://:secret@a?ssl_cert_reqs=none", "redisCaFile"],
    ["redis://a?ssl_cert_reqs=required", "rediss://"],
    ["rediss://a?ssl=false", "turn it off"],
    ["redis://a?tls=maybe", "true or false"],
    ["redis://a/1?db=2", "two values for db"],
    ["redis://:secret@a?password=secret2", "two values for password"],
    ["redis://a?db=one", "a number"],
    ["redis://a?family=5", "0, 4 or 6"],
    ["redis://a:1?path=/run/redis.sock", "either a socket"],
    ["redis://a:0", "the form"],
    ["70000", "the form"],
    ["redis+sentinel://a/main?sentinelPassword=secret&sentinelPassword=b", "twice"],
  ] as const) {
    refuses({ SAFEFILE_REDIS_URLS: url }, `redisUrls: must .*${message}`);
    refuses({ SAFEFILE_REDIS_URLS: `redis://b,${url},redis://c` }, `redisUrls: URL 2 must .*${message}`);
    refuses({ SAFEFILE_INDEX_URL: url }, `indexUrl: must .*${message}`);
  }
  refuses({ SAFEFILE_REDIS_URLS: "a:6380,password=secret=,ssl=True,abortConnect=False" }, "redisUrls: .*rediss://");
  refuses(
    { SAFEFILE_INDEX_URL: "redis://a?password=secret", SAFEFILE_REDIS_PASSWORD_FILE: "file" },
    "indexUrl: .*beside redisPasswordFile",
  );
});

test("the server sees the user, database and name of the URL, and needs no CONFIG", async (t) => {
  const cleanup = Cleanup.of(t);
  const socket = `${await tempDir(cleanup)}/redis.sock`;
  const args = ["--rename-command", "CONFIG", "", "--user", "me", "on", ">p@ss", "~*", "&*", "+@all"];
  const { url, port } = await startRedis({ cleanup, socket, args });
  for (const each of [
    `redis://me:p%40ss@127.0.0.1:${port}/3?connectionName=shop`,
    `${socket}?username=me&password=p%40ss&db=3&connectionName=shop`,
  ]) {
    await examine(each, "volume", 30_000, connect());
    const client = connect()(each, {});
    cleanup.defer(() => client.disconnect());
    assert.match(String(await client.call("CLIENT", "INFO")), /name=shop .* db=3 .* user=me /);
  }
  await assert.rejects(examine(`${url}/99`, "volume", 30_000, connect()), isRefusal(/database .* redisUrls/));
});

test("two URLs of one server are refused at the start, and have one vote when that shows only later", async (t) => {
  const cleanup = Cleanup.of(t);
  const [one, other] = await Promise.all([startRedis({ cleanup }), startRedis({ cleanup })]);
  const redisUrls = [`${one.url}/1`, other.url, `${one.url}/2`];
  const failures: string[] = [];
  const servers = new Servers(
    { redisUrls, indexUrls: [other.url], indexUrl: () => other.url, timeoutMs: 30_000 },
    "volume",
    () => undefined,
    connect(),
    { failed: (_, why) => void failures.push(why), works: () => undefined },
  );
  cleanup.defer(() => servers.close());
  const double = /\(URL 1\) and at \S+ \(URL 3\) is one server/;
  await assert.rejects(servers.usable(), isRefusal(double));
  await until("an incident names them", () => servers.poll().then(() => double.test(failures.join())));

  const errors: Error[] = [];
  const safety = { isNothingGranted: async () => true, restore: async () => undefined };
  const leases = cleanup.closing(new Leases(redisUrls, "volume", LIMITS, safety, (error) => errors.push(error)));
  const votes = () => leases.quorum.servers.filter(({ isVoting }) => isVoting).length;
  await until("one URL is turned away", () => errors.some(({ message }) => /no second vote/.test(message)));
  await until("the two servers vote", () => votes() === 2);
});
