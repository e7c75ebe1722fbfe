import assert from "node:assert/strict";
import { createServer, connect as dial, type Socket } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, SafefileError } from "@safefile/client";
import { Redis as RedisClient } from "ioredis";
import { Cleanup } from "../support/cleanup.js";
import { type Redis, startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { begin, Site } from "./site.js";

const PASSWORD = "correct-horse-battery";
/** The rights that docs/reference/redis.md documents. */
const RIGHTS =
  "~safefile:* resetchannels &safefile:* -@all +@read +@write +@pubsub +@connection -@dangerous +eval +evalsha +info +time".split(
    " ",
  );
const EXIT_CONFIG = 78;

const clientOf = (cleanup: Cleanup, url: string): RedisClient => {
  const client = new RedisClient(url).on("error", () => undefined);
  cleanup.defer(() => client.disconnect());
  return client;
};

/** Creates a user with `rights`, and returns the Redis URL with that user and its password. */
async function userWith(cleanup: Cleanup, redis: Redis, rights: readonly string[]): Promise<string> {
  await clientOf(cleanup, redis.url).call("ACL", "SETUSER", "service", "reset", "on", `>${PASSWORD}`, ...rights);
  return redis.url.replace("redis://", `redis://service:${PASSWORD}@`);
}

/** The error message of a replica that refuses to start. */
async function refusedStart(cleanup: Cleanup, url: string): Promise<string> {
  const started = begin({ cleanup, volume: await tempVolume(cleanup), redis: [url] });
  return await started.then(
    () => assert.fail("it started"),
    ({ message }: Error) => {
      assert.match(message, new RegExp(`ended with code ${EXIT_CONFIG} `));
      return message;
    },
  );
}

/** Repeats a call until it succeeds. Fails at once when the error claims that a file is locked. */
async function onceAccepted<T>(call: () => Promise<T>, untilMs = 60_000): Promise<T> {
  for (const endMs = performance.now() + untilMs; ; await sleep(50)) {
    try {
      return await call();
    } catch (error) {
      assert.ok(error instanceof SafefileError && !isReason(error, "LOCK_TIMEOUT"), String(error));
      if (performance.now() > endMs) throw error;
    }
  }
}

test("a full Redis is named in the error, and no caller is told that the file is locked", {
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const redis = await startRedis({ cleanup });
  const volume = await tempVolume(cleanup);
  const config = { volumeLeaseMs: 0, leaseKeepMs: 0 };
  const replica = await begin({ cleanup, volume, redis: [redis.url], config });
  const { client } = connect(cleanup, replica);
  await client.write("a", Buffer.from("1"));
  const admin = clientOf(cleanup, redis.url);
  await admin.config("SET", "maxmemory-policy", "noeviction", "maxmemory", "1");
  const startedMs = performance.now();
  await assert.rejects(client.write("a", Buffer.from("2")), (error: SafefileError) => {
    assert.equal(error.reason, "LOCK_UNAVAILABLE");
    assert.match(error.message, /is full \(OOM\)/);
    return true;
  });
  assert.ok(performance.now() - startedMs < 10_000, "the call waited as if another caller had the lock");
  assert.equal(Buffer.from((await client.read("a")).bytes).toString(), "1");
  assert.match(replica.logs(), /127\.0\.0\.1:\d+ is full \(OOM\)/);
  await admin.config("SET", "maxmemory", "0");
  await onceAccepted(() => client.write("a", Buffer.from("2")));
});

test("after a failover, a replica continues with the new primary", { timeout: 600_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const old = await startRedis({ cleanup });
  const next = await startRedis({ cleanup });
  const oldAdmin = clientOf(cleanup, old.url);
  const nextAdmin = clientOf(cleanup, next.url);
  await nextAdmin.replicaof("127.0.0.1", old.port);
  while (!/master_link_status:up/.test(await nextAdmin.info("replication"))) await sleep(50);
  const address = await Address.start(cleanup, old.port);
  const volume = await tempVolume(cleanup);
  const config = { leaseMs: 1_000, heartbeatMs: 200 };
  const replica = await begin({ cleanup, volume, redis: [address.url], config });
  const { client } = connect(cleanup, replica);
  const first = await client.append("log", Buffer.from("line\n"), { requestId: "once" });
  while ((await nextAdmin.keys("safefile:*}:paths")).length === 0) await sleep(20);
  // Existing connections stay with the old server, as with a host name that now leads to another address.
  address.port = next.port;
  await nextAdmin.replicaof("NO", "ONE");
  await oldAdmin.replicaof("127.0.0.1", next.port);
  await onceAccepted(() => client.write("b", Buffer.from("2")));
  const again = await onceAccepted(() => client.append("log", Buffer.from("line\n"), { requestId: "once" }));
  assert.equal(again.result.operationId, first.result.operationId);
  assert.equal(await nextAdmin.zcard((await nextAdmin.keys("safefile:*}:paths"))[0] ?? ""), 2);
  assert.match(replica.logs(), /is a replica and takes no changes \(READONLY\)/);
});

/** A fixed address that can lead to another server later. */
class Address {
  private constructor(
    readonly url: string,
    public port: number,
  ) {}

  static async start(cleanup: Cleanup, port: number): Promise<Address> {
    const sockets = new Set<Socket>();
    const server = createServer((caller) => {
      const target = dial(address.port, "127.0.0.1");
      for (const [from, to] of [
        [caller, target],
        [target, caller],
      ] as const) {
        sockets.add(from);
        from.on("error", () => to.destroy()).on("close", () => to.destroy());
        from.pipe(to);
      }
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    cleanup.defer(() => {
      for (const socket of sockets) socket.destroy();
      server.close();
    });
    const address = new Address(`redis://127.0.0.1:${(server.address() as { port: number }).port}`, port);
    return address;
  }
}

test("the documented rights are sufficient, and a replica names every missing one when it starts", {
  timeout: 900_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const redis = await startRedis({ cleanup });
  const url = await userWith(cleanup, redis, RIGHTS);
  const site = await Site.start(cleanup, { ...redis, url }, redis.url);
  await site.prepare();
  await site.check("with the documented rights");
  const denied = await clientOf(cleanup, redis.url).call("ACL", "LOG");
  assert.deepEqual(denied, [], "Redis refused a command");
  const lacking: Readonly<Record<string, readonly string[]>> = {
    "+info": ["-info"],
    "+eval": ["-eval"],
    "+evalsha": ["-evalsha"],
    "+publish": ["-publish"],
    "+subscribe": ["-subscribe"],
    "+zadd": ["-zadd"],
    "~safefile:*": ["resetkeys", "~other:*"],
    "&safefile:*": ["resetchannels"],
  };
  for (const [right, change] of Object.entries(lacking)) {
    const said = await refusedStart(cleanup, await userWith(cleanup, redis, [...RIGHTS, ...change]));
    assert.ok(said.includes(`it lacks: `) && said.includes(right), `${right} is not named: ${said}`);
    assert.ok(!said.includes(PASSWORD), "the password is in the message");
  }
});

test("I15: the password of a Redis URL is in no log, error or incident of a replica", {
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const redis = await startRedis({ cleanup });
  const url = await userWith(cleanup, redis, RIGHTS);
  const wrong = await refusedStart(cleanup, url.replace(PASSWORD, `${PASSWORD}-not`));
  assert.match(wrong, /WRONGPASS/);
  assert.ok(!wrong.includes(PASSWORD));
  const volume = await tempVolume(cleanup);
  const config = { leaseMs: 1_000, heartbeatMs: 200, redisTimeoutMs: 300, indexTimeoutMs: 300, logLevel: "debug" };
  const replica = await begin({ cleanup, volume, redis: [url], config });
  const { client } = connect(cleanup, replica);
  const said: string[] = [];
  const attempt = (): Promise<unknown> =>
    client
      .write("a", Buffer.from("1"), { deadlineMs: 5_000 })
      .catch((error) => said.push(JSON.stringify(error), String(error)));
  const admin = clientOf(cleanup, redis.url);
  await attempt();
  redis.signal("SIGSTOP");
  await attempt();
  redis.signal("SIGCONT");
  await admin.config("SET", "maxmemory", "1");
  await attempt();
  await admin.config("SET", "maxmemory", "0");
  await admin.call("ACL", "SETUSER", "service", ">another", `<${PASSWORD}`);
  await admin.call("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes");
  while (!/Redis at 127\.0\.0\.1:\d+ does not take the user and password/.test(replica.logs())) await sleep(50);
  await attempt();
  await redis.kill();
  await attempt();
  for await (const incident of client.incidents()) said.push(JSON.stringify(incident, (_, value) => String(value)));
  assert.ok(said.length > 3, said.join("\n"));
  for (const each of [replica.logs(), ...said]) assert.ok(!each.includes(PASSWORD), "the password was found");
});

test("an eviction policy that may evict any key is refused at the start, and also when it is set later", {
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const redis = await startRedis({ cleanup });
  const admin = clientOf(cleanup, redis.url);
  for (const policy of ["allkeys-lru", "allkeys-random"]) {
    await admin.config("SET", "maxmemory-policy", policy);
    assert.match(await refusedStart(cleanup, redis.url), /set its maxmemory-policy to noeviction/);
  }
  await admin.config("SET", "maxmemory-policy", "volatile-lru");
  const config = { leaseMs: 1_000, heartbeatMs: 100 };
  const replica = await begin({ cleanup, volume: await tempVolume(cleanup), redis: [redis.url], config });
  const { client } = connect(cleanup, replica);
  await client.write("a", Buffer.from("1"));
  await admin.config("SET", "maxmemory-policy", "allkeys-lfu");
  // The replica notices it at its next poll.
  while (await client.write("probe", Buffer.from("1")).catch(() => false)) await sleep(50);
  await assert.rejects(client.write("a", Buffer.from("2")), /set its maxmemory-policy to noeviction/);
  assert.equal(Buffer.from((await client.read("a")).bytes).toString(), "1");
  await admin.config("SET", "maxmemory-policy", "noeviction");
  await onceAccepted(() => client.write("a", Buffer.from("2")));
});

test("a replica waits for a Redis that does not answer for 8 s during its start", { timeout: 600_000 }, async (t) => {
  for (const when of ["before it connects", "when it has connected"]) {
    const cleanup = Cleanup.of(t);
    const redis = await startRedis({ cleanup });
    const admin = clientOf(cleanup, redis.url);
    const connections = async (): Promise<number> =>
      String(await admin.client("LIST"))
        .trim()
        .split("\n").length;
    const few = await connections();
    if (when === "before it connects") redis.signal("SIGSTOP");
    const started = begin({ cleanup, volume: await tempVolume(cleanup), redis: [redis.url] });
    if (when !== "before it connects") {
      while ((await connections()) <= few + 3) await sleep(1);
      redis.signal("SIGSTOP");
    }
    await sleep(8_000);
    redis.signal("SIGCONT");
    const { client } = connect(cleanup, await started);
    await onceAccepted(() => client.write("a", Buffer.from("1")));
  }
});
