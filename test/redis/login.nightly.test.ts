import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect as connectTo } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer } from "node:tls";
import { Redis as RedisClient } from "ioredis";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { REDIS_RIGHTS, startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

const cleanup = Cleanup.of({ after });

/** Speaks TLS for a Redis that may have been built without it. Lets in only clients with a certificate. */
async function startTls(authority: Authority, redisPort: number): Promise<number> {
  const { cert, key } = authority.issueForServer();
  const files = { cert: readFileSync(cert), key: readFileSync(key), ca: readFileSync(authority.ca) };
  const server = createServer({ ...files, requestCert: true, rejectUnauthorized: true }, (socket) => {
    const redis = connectTo(redisPort, "127.0.0.1");
    for (const [one, other] of [
      [socket, redis],
      [redis, socket],
    ] as const) {
      one.on("error", () => other.destroy());
      one.on("close", () => other.destroy());
      one.pipe(other);
    }
  });
  server.on("tlsClientError", () => undefined);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cleanup.defer(async () => void server.close());
  return (server.address() as AddressInfo).port;
}

test("a replica logs in to Redis with a certificate, a user and a password that changes", async () => {
  const directory = mkdtempSync(path.join(tmpdir(), "safefile-login-"));
  cleanup.defer(async () => rmSync(directory, { recursive: true }));
  const passwordFile = path.join(directory, "password");
  writeFileSync(passwordFile, "first, @/:\n");

  const redis = await startRedis({ cleanup });
  const admin = new RedisClient(redis.url);
  cleanup.defer(async () => admin.disconnect());
  const setUser = (...rules: string[]) => admin.call("ACL", "SETUSER", "safefile", ...rules);
  await setUser("on", ">first, @/:", ...REDIS_RIGHTS.split(" "));
  await admin.call("ACL", "SETUSER", "default", "-@write", "-eval", "-evalsha");

  const authority = new Authority(cleanup);
  const port = await startTls(authority, redis.port);
  const pair = authority.issue({ subject: "/CN=replica" });
  const env = {
    SAFEFILE_REDIS_USER: "safefile",
    SAFEFILE_REDIS_PASSWORD_FILE: passwordFile,
    SAFEFILE_REDIS_CA_FILE: authority.ca,
    SAFEFILE_REDIS_CERT_FILE: pair.cert,
    SAFEFILE_REDIS_KEY_FILE: pair.key,
  };
  const options = { cleanup, volume: await tempVolume(cleanup), redis: [`rediss://127.0.0.1:${port}`], env };
  const replica = await startReplica(options);
  const { client } = connect(cleanup, replica);
  await client.write("a.txt", Buffer.from("a"));

  await setUser(">second");
  writeFileSync(passwordFile, "second");
  for (const lateMs = performance.now() + 25_000; !replica.logs().includes("changed files are in use"); ) {
    assert.ok(performance.now() < lateMs, replica.logs());
    await sleep(100);
  }
  await setUser("<first, @/:");
  await admin.call("CLIENT", "KILL", "USER", "safefile");
  for (const lateMs = performance.now() + 20_000; ; await sleep(100)) {
    const failure = await client.write("b.txt", Buffer.from("b")).then(
      () => undefined,
      (error: Error) => error.message,
    );
    if (failure === undefined) break;
    assert.ok(performance.now() < lateMs, failure);
  }
  assert.doesNotMatch(replica.logs(), /first, @|second/);

  writeFileSync(passwordFile, "wrong");
  await assert.rejects(startReplica(options), /does not take the user and password \(WRONGPASS\)/);
  writeFileSync(passwordFile, "\n");
  await assert.rejects(startReplica(options), /redisPasswordFile: .+ is empty/);
});
