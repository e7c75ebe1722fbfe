import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import test, { after } from "node:test";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { startReplica } from "../support/replica.js";
import { connect, startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { volume, redis, replica: first, client: direct } = await startWorld(cleanup);
const [, port] = first.address.split(":");
const second = await startReplica({
  cleanup,
  volume,
  redis: [redis.url],
  env: { SAFEFILE_LISTEN: `127.0.0.2:${port}` },
});

test("a client of one name leaves a silent replica for the name's next address, and stays there", async (t) => {
  t.mock.method(dns.promises, "lookup", async () =>
    ["127.0.0.1", "127.0.0.2"].map((address) => ({ address, family: 4 })),
  );
  t.mock.method(dns.promises, "resolveTxt", async () => []);
  const client = new SafefileClient({ address: `replicas.localhost:${port}` });
  t.after(() => client.close());
  const replicaOf = async (path: string) => {
    const { operationId } = await client.write(path, "x");
    return operationId.startsWith(first.incarnation) ? first : second;
  };
  const frozen = await replicaOf("a");
  frozen.signal("SIGSTOP");
  const next = await replicaOf("b").finally(() => frozen.signal("SIGCONT"));
  assert.notEqual(next, frozen);
  assert.equal(await replicaOf("c"), next);
});

test("a draining replica sends GOAWAY while a change is still under way, and finishes that", async () => {
  const { locks } = connect(cleanup, second).client;
  const { lockId } = await locks.acquire("busy");
  const waiting = direct.write("busy", "x");
  await eventually(async () => assert.equal((await locks.waitGraph()).edges.length, 1));
  const session = connectHttp2(`http://${first.address}`);
  await once(session, "remoteSettings");
  const stopped = first.stop();
  await once(session, "goaway");
  await locks.release(lockId);
  assert.ok((await waiting).operationId.startsWith(first.incarnation));
  assert.equal((await stopped).code, 0);
});
