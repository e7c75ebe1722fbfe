/** A failure to connect to Redis names its cause, at the start and while a replica runs. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, describe, test } from "node:test";
import type { Redis } from "ioredis";
import type { RedisLogin } from "../../services/access/redis-login.js";
import { type RedisFailure, redisServer } from "../../services/errors/index.js";
import { connectAs, failingFast } from "../../services/redis/connecting.js";
import { RedisErrors } from "../../services/redis/errors.js";
import { examine } from "../../services/redis/examination.js";
import { Authority, type Pair } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { freePort, redisClient, startRedis } from "../support/redis.js";

const cleanup = Cleanup.of({ after });
const authority = new Authority(cleanup);
const ca = readFileSync(authority.ca);
const usual = authority.issueForServer();
const pairOf = ({ cert, key }: Pair) => ({ cert: readFileSync(cert), key: readFileSync(key) });

/** A server with a port for TLS beside its plain one. */
async function start({ cert, key }: Pair, ...more: string[]) {
  const tlsPort = await freePort();
  const files = ["--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", authority.ca];
  const redis = await startRedis({ cleanup, args: ["--tls-port", `${tlsPort}`, ...files, ...more] });
  return { ...redis, tlsPort, tlsUrl: `rediss://127.0.0.1:${tlsPort}` };
}

/** Waits until the check at the start, the log of a lasting connection, and its commands all name the cause. */
async function assertNamed(url: string, login: RedisLogin, cause: RegExp): Promise<Redis> {
  const connect = connectAs(() => login, "volume");
  await until(`the start says ${cause}`, async () =>
    cause.test(await examine(url, "volume", 500, connect).catch(String)),
  );
  const client = connect(url, failingFast(100));
  cleanup.defer(() => client.disconnect());
  const logged: string[] = [];
  const errors = new RedisErrors(redisServer(url), client, ({ message }) => logged.push(message));
  await until(`the log says ${cause}`, () => cause.test(logged.join()));
  await until(`a command says ${cause}`, async () =>
    cause.test(await client.ping().catch((error: unknown) => errors.of(error).message)),
  );
  return client;
}

describe("the cause is named", { concurrency: true }, () => {
  test("TLS on one side only", async () => {
    const { port, tlsPort } = await start(usual, "--tls-auth-clients", "no");
    await Promise.all(
      ["", "+cluster"].flatMap((kind) => [
        assertNamed(`redis${kind}://127.0.0.1:${tlsPort}`, {}, /speaks only TLS/),
        assertNamed(`rediss${kind}://127.0.0.1:${port}`, { ca }, /speaks no TLS/),
      ]),
    );
  });

  test("the server's certificate", async () => {
    const issue = (name: string, days = 1) =>
      start(authority.issue({ subject: "/CN=redis", names: [name], days }), "--tls-auth-clients", "no");
    const { tlsUrl } = await issue("DNS:redis.invalid");
    await assertNamed(tlsUrl, { ca }, /for another name.* is for DNS:redis\.invalid/);
    await assertNamed(tlsUrl, {}, /not trusted.*redisCaFile/);
    await assertNamed((await issue("IP:127.0.0.1", 0)).tlsUrl, { ca }, /has expired/);
  });

  test("the client's certificate", async () => {
    const { tlsUrl } = await start(usual);
    const foreign = pairOf(new Authority(cleanup, "Another").issue({ subject: "/CN=replica" }));
    await Promise.all([
      assertNamed(tlsUrl, { ca }, /CLIENT_CERT_MISSING/),
      assertNamed(tlsUrl, { ca, pair: foreign }, /CLIENT_CERT_REFUSED/),
      assertNamed((await start(usual, "--tls-protocols", "TLSv1.2")).tlsUrl, { ca }, /requires a client certificate/),
    ]);
  });

  test("too many clients, until there is room", async () => {
    const { url, tlsUrl } = await start(usual, "--tls-auth-clients", "no");
    const admin = redisClient(cleanup, url);
    await admin.config("SET", "maxclients", 1);
    const clients = await Promise.all([
      assertNamed(url, {}, /MAX_CLIENTS/),
      assertNamed(tlsUrl, { ca }, /TLS_CLOSED.*maxclients/),
    ]);
    await admin.config("SET", "maxclients", 100);
    await until("they connect", () => clients.every(({ status }) => status === "ready"));
  });

  test("a database that the server lacks, whose keys do not go to another one", async () => {
    const { url } = await startRedis({ cleanup, args: ["--databases", "1"] });
    await assertNamed(`${url}/3`, {}, /does not have the database/);
  });

  test("but none is made up for a frozen server", async () => {
    const { url, tlsUrl, signal } = await start(usual);
    signal("SIGSTOP");
    for (const each of [url, tlsUrl]) {
      const connect = connectAs(() => ({ ca }), "volume");
      await assert.rejects(examine(each, "volume", 100, connect), (error) => (error as RedisFailure).isVague);
    }
  });
});
