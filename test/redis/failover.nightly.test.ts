import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import {
  cutOff,
  hostsOf,
  idOf,
  inSync,
  moveSlot,
  type Node,
  startCluster,
  startPair,
  startSentinel,
  volumeKeysAt,
} from "./groups.js";
import { Load } from "./load.js";

const LONG = { ttlMs: 120_000, lockWaitMs: 5_000 };

/** Loses the last writes in a failover: changes, the grant of one lock, and the release of another. */
async function failOver(load: Load, replica: Node, promote: () => Promise<unknown>): Promise<void> {
  const acquire = (path: string) => load.repeated(0, (client) => client.locks.acquire({ path }, LONG));
  const released = await acquire("released");
  await until("the replica has the lock", async () => (await replica.admin.keys("*:lock:p:released")).length > 0);
  await cutOff(replica);
  await load.repeated(1, (client) => client.locks.release(released.lockId));
  const held = await acquire("held");
  await load.goesOn();
  await promote();
  await until("the lock is back", async () => (await replica.admin.keys("*:lock:p:held")).length > 0);
  await load.goesOn();
  await load.assertLocked("held");
  await load.repeated(1, (client) => client.write("held", Buffer.from("mine"), { lockId: held.lockId }));
  const next = await acquire("released");
  assert.ok(next.targets[0]!.fencingToken > released.targets[0]!.fencingToken);
}

test("I3, I5: sentinels replace a primary that hangs, under load, and its last writes are lost", async (t) => {
  const cleanup = Cleanup.of(t);
  const [primary, replica] = await startPair(cleanup);
  const sentinel = await startSentinel(cleanup, primary.port);
  const gone = await startSentinel(cleanup, primary.port);
  await gone.kill();
  const load = await Load.start(cleanup, `redis+sentinel://${hostsOf([gone, sentinel])}/main`);
  const ended = new AbortController();
  cleanup.defer(() => ended.abort());
  const seen: string[] = [];
  const watching = (async () => {
    for await (const { event } of load.clients[1].watch("held", { signal: ended.signal })) seen.push(event.case ?? "");
  })().catch(() => undefined);
  await load.goesOn();

  await failOver(load, replica, async () => {
    primary.signal("SIGSTOP");
    await until("a failover begins", () => sentinel.admin.call("SENTINEL", "FAILOVER", "main").catch(() => false));
  });
  // The old primary wakes, and takes writes until the sentinel tells it otherwise.
  primary.signal("SIGCONT");
  await load.check();
  await until("the watcher is told of the gap, and of the change after it", () => /gap.*change/.test(seen.join()));
  ended.abort();
  await watching;
});

test("I3, I5: the slot of the volume moves, then its node dies, under load", async (t) => {
  const cleanup = Cleanup.of(t);
  const nodes = await startCluster(cleanup, 3);
  const [first, second, third] = nodes as [Node, Node, Node];
  // The only node in the URL is the one that dies.
  const load = await Load.start(cleanup, `redis+cluster://${hostsOf([second])}`);
  await load.repeated(0, (client) => client.locks.acquire({ path: "moved" }, LONG));
  await load.goesOn();

  const write = (name: string, lockWaitMs: number) => load.clients[0].write(name, Buffer.from("x"), { lockWaitMs });
  const { lockId } = await load.repeated(0, (client) => client.locks.acquire({ path: "given-back" }, LONG));
  let paused: Promise<unknown> = Promise.resolve();
  await moveSlot(first, second, nodes, async () => {
    paused = Promise.all([
      load.clients[1].locks.acquire({ path: "patient" }, { ...LONG, lockWaitMs: 60_000 }),
      load.clients[1].locks.release(lockId),
    ]).catch((error: unknown) => error);
    await until("short waits end", () => [...load.refusals].some((each) => each.endsWith(" ASK")));
    // A lease that the replica has kept lets changes go on for a while.
    await until("a change that may not wait is refused", () =>
      write("hasty", 0).then(
        () => false,
        (error: Error) => error.message.includes("(ASK)"),
      ),
    );
  });
  await load.goesOn();
  for (const refusal of [...load.appendRefusals, String(await paused)])
    assert.doesNotMatch(refusal, /\b(ASK|TRYAGAIN|MOVED|NEW_PRIMARY)\b/, "a call that may wait sees only a pause");
  await load.assertLocked("moved");
  assert.deepEqual(await volumeKeysAt(first), []);

  await third.admin.call("CLUSTER", "REPLICATE", await idOf(second));
  await inSync(third);
  await third.admin.call("READONLY");
  await failOver(load, third, async () => {
    await second.kill();
    await third.admin.call("CLUSTER", "FAILOVER", "TAKEOVER");
  });
  await load.check();
});
