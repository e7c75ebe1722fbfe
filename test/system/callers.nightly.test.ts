import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import * as grpc from "@grpc/grpc-js";
import { IncidentKind, isReason, SafefileClient, SafefileError } from "@safefile/client";
import { Authority, type Pair } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { type Redis, startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

const cleanup = Cleanup.of({ after });

const directory = mkdtempSync(path.join(tmpdir(), "safefile-callers-"));
cleanup.defer(async () => rmSync(directory, { recursive: true, force: true }));
const inDirectory = (name: string): string => path.join(directory, name);

const authority = new Authority(cleanup);
const stranger = new Authority(cleanup, "Another authority");
const BUILD = { names: ["URI:spiffe://acme.example/ns/ci/sa/build"] };
const sha256 = (token: string): string => createHash("sha256").update(token).digest("hex");

const allow = (...tokens: string[]): void =>
  writeFileSync(
    inDirectory("identities.yaml"),
    JSON.stringify({ tokens: ["steady", ...tokens].map((token, at) => ({ name: `t${at}`, sha256: sha256(token) })) }),
  );

const SOCKET = `unix:${inDirectory("api.sock")}`;
const ENV = {
  SAFEFILE_LISTEN: `127.0.0.1:0,${SOCKET}`,
  SAFEFILE_TLS_CERT_FILE: inDirectory("cert.pem"),
  SAFEFILE_TLS_KEY_FILE: inDirectory("key.pem"),
  SAFEFILE_TLS_CLIENT_CA_FILE: authority.ca,
  SAFEFILE_IDENTITY_FILE: inDirectory("identities.yaml"),
  SAFEFILE_CONNECTION_AGE_MS_MAX: "1000",
};

let redis: Redis;
let volume: string;
let replica: Replica;
let address: string;

before(async () => {
  const pair = authority.issueForServer();
  copyFileSync(pair.cert, inDirectory("cert.pem"));
  copyFileSync(pair.key, inDirectory("key.pem"));
  copyFileSync(authority.ca, inDirectory("ca.pem"));
  allow("good");
  [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  replica = await startReplica({ cleanup, volume, redis: [redis.url], env: ENV });
  address = replica.address.split(",")[0] ?? "";
});

type Options = ConstructorParameters<typeof SafefileClient>[0];

async function call(options: Options): Promise<string> {
  const client = new SafefileClient({ address, retry: { attemptsMax: 1 }, ...options });
  try {
    await client.write("a.txt", Buffer.from("a"));
    return "OK";
  } catch (error) {
    assert.ok(error instanceof SafefileError, String(error));
    return `${grpc.status[error.code]} ${error.reason ?? ""} ${error.metadata.problem ?? ""}`;
  } finally {
    client.close();
  }
}

const overTls = (pair?: Pair): Options => ({
  ca: authority.ca,
  ...(pair ? { certificate: pair.cert, key: pair.key } : {}),
});

test("certificates and tokens let callers in, and others learn why not", async () => {
  const build = authority.issue(BUILD);
  assert.equal(await call(overTls(build)), "OK");
  assert.equal(await call({ ...overTls(), token: "good" }), "OK");
  const refusals: readonly (readonly [options: Options, problem: string])[] = [
    [overTls(), "missing"],
    [overTls(authority.issue({ ...BUILD, days: 0 })), "expired"],
    [overTls(stranger.issue(BUILD)), "unknown"],
    [overTls(authority.issue({ names: ["DNS:a.example", "DNS:b.example"] })), "malformed"],
    [{ ...overTls(), token: "bad" }, "unknown"],
    // The certificate does not stand in for a refused token.
    [{ ...overTls(build), token: "bad" }, "unknown"],
  ];
  for (const [options, problem] of refusals)
    assert.equal(await call(options), `UNAUTHENTICATED UNAUTHENTICATED ${problem}`);
});

test("a Unix socket needs no credentials, and its mode says who may connect", async () => {
  assert.equal(await call({ address: SOCKET }), "OK");
  assert.equal(statSync(inDirectory("api.sock")).mode & 0o777, 0o660);
  assert.equal(await call({ address: SOCKET, token: "bad" }), "UNAUTHENTICATED UNAUTHENTICATED unknown");
});

/** Calls all the time, as an application does, while connections and certificates are renewed. */
function callSteadily(options: Options): { end(): Promise<{ failures: string[]; calls: number }> } {
  const client = new SafefileClient(options);
  const result = { failures: [] as string[], calls: 0 };
  let isOver = false;
  const caller = async (): Promise<void> => {
    for (; !isOver; result.calls += 1) {
      await client.stat("a.txt").catch((error) => result.failures.push(String(error)));
      await sleep(5);
    }
  };
  const callers = Promise.all(Array.from({ length: 4 }, caller));
  return {
    async end() {
      isOver = true;
      await callers;
      client.close();
      return result;
    },
  };
}

test("files are read again while callers go on, and a wrong one is recorded", async () => {
  const client = cleanup.closing(new SafefileClient({ address: SOCKET }));
  const incidents = async () => {
    const found: { message: string; isOver: boolean }[] = [];
    for await (const { kind, message, resolveTime } of client.incidents())
      if (kind === IncidentKind.ACCESS) found.push({ message, isOver: resolveTime !== undefined });
    return found;
  };
  // The key comes later, as when two files are copied one by one.
  const next = new Authority(cleanup, "Next authority");
  const pair = next.issueForServer();
  writeFileSync(inDirectory("both.pem"), readFileSync(authority.ca, "utf8") + readFileSync(next.ca, "utf8"));
  const steady = callSteadily({ address, ca: inDirectory("both.pem"), token: "steady" });
  copyFileSync(pair.cert, inDirectory("cert.pem"));
  allow("good", "new");
  await until("the new token is refused", async () => (await call({ ...overTls(), token: "new" })) === "OK", 25_000);
  const [incident, ...others] = await incidents();
  assert.deepEqual(others, []);
  assert.match(incident?.message ?? "", /tlsKeyFile: .+ does not belong to the certificate in/);
  assert.equal(incident?.isOver, false);

  copyFileSync(pair.key, inDirectory("key.pem"));
  allow("new");
  copyFileSync(next.ca, inDirectory("ca.pem"));
  const overNext = { ca: next.ca };
  await until(
    "the new certificate is missing",
    async () => (await call({ ...overNext, token: "new" })) === "OK",
    25_000,
  );
  await until("the old token is accepted", async () => (await call({ ...overNext, token: "good" })) !== "OK", 25_000);
  assert.deepEqual(
    (await incidents()).map(({ isOver }) => isOver),
    [true],
  );
  const { failures, calls } = await steady.end();
  assert.deepEqual(failures, []);
  assert.ok(calls > 100, `${calls} calls`);
});

test("a watch of a caller with a name begins again in time, and misses nothing", async () => {
  allow("watcher");
  const env = { ...ENV, SAFEFILE_LISTEN: "127.0.0.1:0" };
  const short = await startReplica({ cleanup, volume, redis: [redis.url], env });
  const options = { address: short.address, ca: inDirectory("ca.pem"), token: "watcher" };
  const once = new SafefileClient({ ...options, retry: { attemptsMax: 1 } });
  const client = new SafefileClient(options);
  cleanup.defer(() => once.close());
  cleanup.defer(() => client.close());
  const ended = assert.rejects(
    async () => {
      for await (const _ of once.watch());
    },
    (error) => isReason(error, "UNAUTHENTICATED") && error.code === grpc.status.UNAVAILABLE,
  );
  const seen: string[] = [];
  const abort = new AbortController();
  const begun = Promise.withResolvers<void>();
  const watching = (async () => {
    for await (const { event } of client.watch("", { signal: abort.signal })) {
      begun.resolve();
      if (event.case === "change") seen.push(event.value.revision?.path ?? "");
    }
  })();
  await begun.promise;
  const names = Array.from({ length: 25 }, (_, at) => `watched-${at}`);
  for (const name of names) {
    await client.write(name, Buffer.from(name));
    await sleep(100);
  }
  while (!seen.includes(names.at(-1) ?? "")) await sleep(10);
  abort.abort();
  await watching.catch(() => undefined);
  assert.deepEqual([...new Set(seen)], names);
  await ended;
});

test("a socket that a killed replica left is taken over, and that of a living one is not", async () => {
  const again = { cleanup, volume, redis: [redis.url], env: { ...ENV, SAFEFILE_LISTEN: SOCKET } };
  await assert.rejects(startReplica(again), /another program listens on unix:/);
  await replica.kill();
  await startReplica(again);
  assert.equal(await call({ address: SOCKET }), "OK");
});
