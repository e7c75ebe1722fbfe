import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { RedisLogin } from "../../services/access/redis-login.js";
import { loadConfig } from "../../services/config/config.js";
import { parseRedisUrl, type RedisGroup, redisFailureIn, redisServer } from "../../services/errors/index.js";
import { Index } from "../../services/index/redis/index.js";
import { connectAs } from "../../services/redis/connecting.js";
import { examine, RedisSettingError } from "../../services/redis/examination.js";
import { Servers } from "../../services/redis/servers.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { freePort, REDIS_RIGHTS } from "../support/redis.js";
import { hostsOf, idOf, inSync, type Node, startCluster, startNode, startPair, startSentinel } from "./groups.js";

const examined = (url: string, login: RedisLogin = {}) =>
  examine(
    url,
    "volume",
    10_000,
    connectAs(() => login, "volume"),
  );
const runOf = async ({ admin }: Node) => /run_id:(\w+)/.exec(await admin.info("server"))?.[1];
const refuses = (start: Promise<unknown>, message: RegExp) =>
  assert.rejects(start, (error) => error instanceof RedisSettingError && message.test(error.message));

test("the hosts of one URL stay together in a list, and a wrong URL is explained without its passwords", () => {
  const sentinel = "rediss+sentinel://me:p%40ss@a,[::1]:26380/main/2?sentinelUser=s&sentinelPassword=a+b%26";
  const urls = [sentinel, "redis+cluster://b:7000,c", "redis://d"];
  assert.deepEqual(loadConfig({ SAFEFILE_REDIS_URLS: urls.join(",") }).redisUrls, urls);
  assert.deepEqual(urls.map(redisServer), ["a:26379,[::1]:26380/main", "b:7000,c:6379", "d:6379"]);
  const { user, password, db, sentinel: theirs } = parseRedisUrl(sentinel) as RedisGroup;
  assert.deepEqual([user, password, db, theirs], ["me", "p@ss", 2, { user: "s", password: "a+b&" }]);
  for (const [url, message] of [
    ["redis+sentinel://:secret@a,b", /must end with the name/],
    ["redis+sentinel://me:se/secret@a/main", /%2F/],
    ["redis+sentinel://::1/main?sentinelPassword=secret", /IPv6 address in brackets/],
    ["redis+sentinel://a/main?password=secret", /only the options/],
    ["redis+sentinel://:100%secret@a/main", /%25/],
    ["redis+cluster://a:70000", /HOST:PORT/],
    ["redis+cluster://a/1", /only database 0/],
    ["redis-sentinel://a/main", /must begin with redis:\/\/, redis\+sentinel/],
  ] as const)
    for (const name of ["SAFEFILE_REDIS_URLS", "SAFEFILE_INDEX_URL"])
      assert.throws(
        () => loadConfig({ [name]: url }),
        (error: Error) => message.test(error.message) && !error.message.includes("secret"),
        url,
      );
});

test("I15: a server is named by its socket or host in each form of its URL, without a password", () => {
  for (const [url, name] of [
    ["/run/redis.sock", "/run/redis.sock"],
    ["/run/redis.sock?db=2&password=secret", "/run/redis.sock"],
    ["redis://:secret@localhost?path=/run/redis.sock", "/run/redis.sock"],
    ["6380", "localhost:6380"],
    ["a", "a:6379"],
    ["10.0.0.1:6380", "10.0.0.1:6380"],
    ["me:secret@a:6380", "a:6380"],
    ["//me:secret@a/2", "a:6379"],
    ["rediss://me:secret@[::1]:6380/2", "[::1]:6380"],
    ["redis://me:se/secret@a", "an address that is no URL"],
  ] as const)
    assert.equal(redisServer(url), name, url);
});

test("sentinels: TLS, IPv6, their own user, the newest of two answers, and the usual mistakes", async (t) => {
  const cleanup = Cleanup.of(t);
  const authority = new Authority(cleanup);
  // The sentinel names the server by its address, which this certificate does not have.
  const { cert, key } = authority.issue({ subject: "/CN=redis", names: ["DNS:localhost"] });
  const files = ["--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", authority.ca];
  const tls = (port: number) => ["--tls-port", `${port}`, ...files, "--bind", "127.0.0.1", "-::1"];
  const dataPort = await freePort();
  const sentinelPort = await freePort();
  const server = await startNode({ cleanup, args: tls(dataPort) });
  await server.admin.call("ACL", "SETUSER", "safefile", "on", ">data", ...REDIS_RIGHTS.split(" "));
  const rights = "+sentinel|master +sentinel|get-master-addr-by-name +sentinel|sentinels";
  const sentinel = await startNode({
    cleanup,
    args: tls(sentinelPort),
    sentinel: [`sentinel monitor main 127.0.0.1 ${dataPort} 1`, `user asker on >asks ${rights}`],
  });
  const secrets = { ca: readFileSync(authority.ca), pair: { cert: readFileSync(cert), key: readFileSync(key) } };
  const login = { ...secrets, user: "safefile", password: "data", sentinel: { user: "asker", password: "asks" } };
  const url = `rediss+sentinel://localhost:${sentinelPort}/main`;
  assert.equal(await examined(url, login), await runOf(server));
  const inUrl = `${url.replace("//", "//safefile:data@")}?sentinelUser=asker&sentinelPassword=asks`;
  assert.equal(await examined(inUrl, secrets), await runOf(server));
  await assert.rejects(examined(url.replace("localhost", "127.0.0.1"), login), /certificate for another name/);
  await refuses(
    examined(url, { ...login, sentinel: { user: "asker", password: "data" } }),
    /redisSentinelPasswordFile/,
  );
  await refuses(examined(url, { ...login, password: "asks" }), /WRONGPASS/);
  await refuses(examined(`${url}x`, login), /knows no primary of this name/);
  await refuses(examined(sentinel.url), /is a sentinel.*redis\+sentinel:/);
  await refuses(examined(`redis+sentinel://${hostsOf([server])}/main`), /is no sentinel/);
  for (const each of [server, sentinel])
    await refuses(examined(`redis+cluster://${hostsOf([each])}`), /is no node of a cluster/);

  const later = await startSentinel(cleanup, server.port, "sentinel config-epoch main 3");
  assert.equal(await examined(`redis+sentinel://${hostsOf([sentinel, later])}/main`), await runOf(server));

  await sentinel.admin.call("SENTINEL", "MONITOR", "six", "::1", server.port, 1);
  const hasIpv6 = await examined(`redis://[::1]:${server.port}`).catch(() => false);
  if (hasIpv6) assert.equal(await examined(`redis+sentinel://[::1]:${sentinel.port}/six`), await runOf(server));
  else t.diagnostic("this host has no IPv6");
});

test("a cluster: any node leads to the keys, with few rights, and its nodes have one vote together", async (t) => {
  const cleanup = Cleanup.of(t);
  const nodes = await startCluster(cleanup, 2);
  const [owner, other] = nodes as [Node, Node];
  const grant = (...rules: string[]) =>
    Promise.all(nodes.map(({ admin }) => admin.call("ACL", "SETUSER", "u", ...rules)));
  await grant("on", ">p", ...REDIS_RIGHTS.split(" "));
  const url = `redis+cluster://u:p@${hostsOf([other])}`;
  await refuses(examined(url), /\+cluster\|slots \+cluster\|info/);
  await grant("+cluster|slots", "+cluster|info");
  assert.equal(await examined(url), await runOf(owner));
  await refuses(examined(other.url), /MOVED.*redis\+cluster:/);
  assert.equal(await examined(owner.url), await runOf(owner));

  const report = { works: () => undefined, failed: () => undefined };
  const serversOf = (redisUrls: string[]): Servers => {
    const limits = { redisUrls, indexUrls: [url], indexUrl: () => url, timeoutMs: 10_000 };
    const servers = new Servers(
      limits,
      "volume",
      () => undefined,
      connectAs(() => ({}), "volume"),
      report,
    );
    cleanup.defer(() => servers.close());
    return servers;
  };
  await refuses(serversOf([url, `redis+cluster://${hostsOf([owner])}`, owner.url]).usable(), /is one server/);
  const servers = serversOf([url]);
  await servers.usable();
  await owner.admin.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
  await until("the settings of the node with the keys count", () => servers.poll().then(() => servers.refusal));

  // A client that sends nothing during a move learns why its connection ends, so that its next call waits.
  const failures: Error[] = [];
  const index = new Index(
    url,
    "volume",
    { ...loadConfig({}), commandTimeoutMs: 10_000 },
    (error) => failures.push(error),
    connectAs(() => ({}), "volume"),
  );
  cleanup.defer(() => index.close());
  await index.connected();
  await owner.admin.flushall();
  const slot = Number(await owner.admin.call("CLUSTER", "KEYSLOT", "{volume}"));
  for (const { admin } of [other, owner]) await admin.call("CLUSTER", "SETSLOT", slot, "NODE", await idOf(other));
  await until("the client is told", () => failures.some((error) => redisFailureIn(error)?.isMove));
});

test("a server that becomes the primary again is another run, and a rebuild does not end across a reconnect", async (t) => {
  const cleanup = Cleanup.of(t);
  const [first, second] = await startPair(cleanup);
  const limits = { ...loadConfig({}), commandTimeoutMs: 10_000 };
  const index = cleanup.closing(new Index(first.url, "volume", limits, () => undefined));
  await index.connected();
  const before = await index.run();
  assert.ok((await index.claimRebuild("claim", 60_000)) && (await index.clear("claim")));
  await until("the claim is copied", async () => (await second.admin.dbsize()) > 0);

  await second.admin.call("REPLICAOF", "NO", "ONE");
  await first.admin.call("REPLICAOF", "127.0.0.1", second.port);
  await inSync(first);
  await first.admin.call("REPLICAOF", "NO", "ONE");
  assert.notEqual(await index.run(), before);

  await first.admin.call("CLIENT", "KILL", "TYPE", "normal");
  await until("the index has connected again", () => index.connection > 1);
  await index.connected();
  assert.equal(await index.endRebuild("claim"), false);
  assert.equal(await index.claimRebuild("next", 60_000), true);
});
