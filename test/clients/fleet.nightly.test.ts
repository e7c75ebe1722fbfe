/** How the TypeScript client behaves as one of many: where it connects, and how often. */

import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import http2 from "node:http2";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { VERSION_HEADERS } from "../../services/api/grpc/version-header.js";
import { eventually } from "../support/eventually.js";

const HOSTS = ["127.0.0.2", "127.0.0.3"];
/** The frame of an empty message. */
const EMPTY = Buffer.alloc(5);

/** A server at each host that answers with an empty message, and leaves watches open. */
async function serve(t: TestContext) {
  const seen = { sessions: [] as http2.ServerHttp2Session[], hosts: [] as string[], checks: 0 };
  let port = 0;
  for (const host of HOSTS) {
    const server = http2.createServer().listen(port, host);
    server.on("session", (session) => seen.sessions.push(session));
    server.on("stream", (stream: http2.ServerHttp2Stream, { ":path": path = "" }) => {
      stream.on("error", () => undefined).resume();
      stream.respond({ "content-type": "application/grpc", ...VERSION_HEADERS }, { waitForTrailers: true });
      if (path.endsWith("/Check")) seen.checks++;
      else seen.hosts.push(host);
      if (path.endsWith("/WatchFiles")) return;
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).end(EMPTY);
    });
    await once(server, "listening");
    port = (server.address() as AddressInfo).port;
    t.after(() => void server.close());
  }
  t.after(() => seen.sessions.map((session) => session.destroy()));
  return { seen, port };
}

test("the clients of one name spread over its addresses", async (t) => {
  const { seen, port } = await serve(t);
  t.mock.method(dns.promises, "lookup", async () => HOSTS.map((address) => ({ address, family: 4 })));
  t.mock.method(dns.promises, "resolveTxt", async () => []);
  for (let count = 0; count < 100 && new Set(seen.hosts).size < HOSTS.length; count++) {
    const client = new SafefileClient({ address: `replicas.localhost:${port}` });
    await client.locks.release("lock").finally(() => client.close());
  }
  assert.deepEqual(new Set(seen.hosts), new Set(HOSTS));
});

test("an idle client checks its replica without new connections", async (t) => {
  const { seen, port } = await serve(t);
  t.mock.timers.enable({ apis: ["setInterval"] });
  const client = new SafefileClient({ addresses: HOSTS.map((host) => `${host}:${port}`), idleMs: 600_000 });
  t.after(() => client.close());
  client
    .watch("quiet")
    .next()
    .catch(() => undefined);
  await eventually(() => assert.equal(seen.hosts.length, 1));
  /** Lets 2 s of quiet pass. The answer to a later call shows that the client has that of the check. */
  const pass = async () => {
    t.mock.timers.tick(2_000);
    await client.locks.release("lock");
  };
  await pass();
  const before = { connections: seen.sessions.length, checks: seen.checks };
  for (let count = 0; count < 3; count++) await pass();
  await eventually(() => assert.equal(seen.checks, before.checks + 3));
  assert.equal(seen.sessions.length, before.connections);
});
