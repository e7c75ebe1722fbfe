import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { DurationSchema } from "@bufbuild/protobuf/wkt";
import {
  type DrainReplicaResponse,
  IncidentKind,
  type ListIncidentsResponse,
  type WatchEventsResponse,
} from "@safefile/client";
import { LOCK_TABLE_SCRIPT } from "../../services/locks/leases/script.js";
import { formatEntry } from "../../services/locks/leases/server.js";
import type { LeaseId } from "../../services/model/operation.js";
import { leaseRequest } from "../locks/leases/lease-request.js";
import { Cleanup } from "../support/cleanup.js";
import { type Answer, ask, type RawClient } from "../support/raw.js";
import { redisClient, startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { admin, file, LARGE, locking, recovery } from "./bad-case.js";
import { health } from "./health.js";

const WRITERS = 16;
// Both terms are longer than the test, so no replica can take over a path or an incarnation by waiting.
const SETTINGS = { SAFEFILE_INCARNATION_DEAD_MS: "600000", SAFEFILE_LEASE_MS: "600000" };

async function start(t: Parameters<typeof Cleanup.of>[0], env: Readonly<Record<string, string>> = {}, main?: string) {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const replicas: Replica[] = [];
  const options = { cleanup, volume, redis: [redis.url], env: { ...SETTINGS, ...env } };
  replicas.push(
    await startReplica({ ...options, ...(main === undefined ? {} : { main }) }),
    await startReplica(options),
  );
  const [one, two] = replicas as [Replica, Replica];
  const keys = redisClient(cleanup, redis.url);
  const first = connect(cleanup, one);
  return { cleanup, volume, keys, one, two, first, second: connect(cleanup, two) };
}

type World = Awaited<ReturnType<typeof start>>;

/** Takes the lease of held.txt for another holder, so that a change of the file has to wait. */
async function hold({ volume, keys }: World): Promise<() => Promise<void>> {
  const { volumeId } = JSON.parse(readFileSync(path.join(volume, ".safefile/format"), "utf8")) as { volumeId: string };
  const prefix = `safefile:{${volumeId}}:lock:`;
  const { targets, owner } = leaseRequest("held.txt");
  const entry = {
    id: "somebody" as LeaseId,
    targets,
    rank: 1,
    under: "" as const,
    owner: { ...owner, incarnation: "", sinceMs: 0 },
  };
  await keys.eval(LOCK_TABLE_SCRIPT, 1, prefix, "install", entry.id, formatEntry(entry), 600_000);
  return async () => {
    // Both at once: a request in between would restore the first key from the second.
    await keys.multi().zadd(`${prefix}until`, "XX", 0, entry.id).del(`${prefix}i:${entry.id}`).exec();
  };
}

/** Waits until a change is in the pipeline, and waits there for its lease. */
async function someoneWaits({ second }: World): Promise<void> {
  while ((await second.client.call(locking.getWaitGraph, {})).edges.length === 0) await sleep(20);
}

interface Said {
  readonly path: string;
  readonly content: string;
  readonly answer: Answer;
}

const said = ({ code, info }: Answer): string => [code, info?.reason, info?.metadata.outcome].join(" ");
const DRAINING = "UNAVAILABLE REPLICA_DRAINING NOT_COMMITTED";

/** Writes new files until the replica refuses. Every fourth is too large for the journal. */
async function load(raw: RawClient, writer: number, all: Said[]): Promise<void> {
  for (let n = 0; ; n++) {
    const target = `load/${writer}-${n}.txt`;
    const content = `${writer}-${n} `.repeat(n % 4 === 0 ? 20_000 : 5);
    const answer = await raw.send(ask(file.writeFile, { path: target, data: Buffer.from(content) }));
    all.push({ path: target, content, answer });
    if (answer.code !== "OK") return;
  }
}

/** Asserts through the other replica that acknowledged files are there and refused ones are not. */
async function check({ second }: World, all: readonly Said[]): Promise<void> {
  for (const { path: target, content, answer } of all) {
    const found = await second.raw.send(ask(file.readFile, { path: target }));
    if (answer.code === "OK") {
      assert.equal(found.code, "OK", `${target} was acknowledged: ${found.message}`);
      const { bytes } = await second.client.read(target);
      assert.equal(Buffer.from(bytes).toString(), content, target);
    } else if (answer.info?.metadata.outcome === "NOT_COMMITTED") {
      assert.equal(found.code, "NOT_FOUND", `${target} was said to be unchanged: ${said(answer)}`);
    }
  }
}

/** Asserts that the replica closed its incarnation itself. The other replica is paused, so it cannot have done that. */
async function assertHandedOver({ volume, keys, one, two, second }: World): Promise<void> {
  const control = path.join(volume, ".safefile");
  assert.deepEqual(await keys.keys("*:lock:i:*"), [], "a lease is left");
  assert.ok(existsSync(path.join(control, "closed", one.incarnation)), "it did not close its incarnation");
  assert.ok(!existsSync(path.join(control, "incarnations", one.incarnation)));
  assert.ok(!existsSync(path.join(control, "staging", one.incarnation)));
  two.signal("SIGCONT");
  // The other replica checks for dead ones at every heartbeat, so by now it would have recorded one.
  await second.client.write("after.txt", Buffer.from("after"));
  const { messages } = await second.raw.send(ask(recovery.listIncidents, {}));
  const dead = (messages[0] as ListIncidentsResponse).incidents.filter(
    ({ kind }) => kind === IncidentKind.REPLICA_DEAD,
  );
  assert.deepEqual(dead, []);
}

test("I1, I7: SIGTERM under load loses no acknowledged change, and leaves nothing that another replica must wait for", async (t) => {
  const world = await start(t);
  const { one, two, first } = world;
  const all: Said[] = [];
  const writers = Promise.all(Array.from({ length: WRITERS }, (_, writer) => load(first.raw, writer, all)));
  while (all.length < 100) await sleep(10);
  two.signal("SIGSTOP");
  const exit = await one.stop();
  await writers;
  assert.deepEqual(exit, { code: 0, signal: null }, one.logs());
  assert.match(one.logs(), /closed this run/);
  await assertHandedOver(world);
  await check(world, all);
  const refused = all.filter(({ answer }) => answer.code !== "OK").map(({ answer }) => said(answer));
  assert.equal(refused.length, WRITERS);
  t.diagnostic(`${all.length - WRITERS} acknowledged; ${[...new Set(refused)].join(", ")}`);
});

test("I5, I6: a drain without any wait reports NOT_COMMITTED only for changes that are not there", async (t) => {
  // Most changes have their journal record when the drain begins, and must be answered with their real outcome.
  const world = await start(t, {}, "test/system/slow-main.js");
  const { one, first } = world;
  const all: Said[] = [];
  const writers = Promise.all(Array.from({ length: WRITERS }, (_, writer) => load(first.raw, writer, all)));
  while (all.length < WRITERS) await sleep(10);
  const drain = ask(admin.drainReplica, {
    reason: "test",
    drainWait: create(DurationSchema, {}),
    requestId: "drain-1",
  });
  const [drained, again] = await Promise.all([first.raw.send(drain), first.raw.send(drain)]);
  await writers;
  assert.equal(drained.code, "OK", drained.message);
  const answer = drained.messages[0] as DrainReplicaResponse;
  assert.deepEqual([answer.incarnation, answer.requestId], [one.incarnation, "drain-1"]);
  assert.deepEqual(again.messages[0], answer, "repeated, it says the same");
  assert.deepEqual(await one.exited, { code: 0, signal: null }, one.logs());
  await check(world, all);
});

test("a draining replica ends streams, and answers the changes under way", async (t) => {
  const world = await start(t, { SAFEFILE_DRAIN_MS: "3000" });
  const { volume, one, two, first, second } = world;
  await first.client.write("there.txt", Buffer.from("there"));
  const endLease = await hold(world);
  const waiting = first.raw.send(
    ask(file.writeFile, {
      path: "held.txt",
      data: LARGE,
      options: { lockWait: create(DurationSchema, { seconds: 60n }) },
    }),
  );
  const header = { part: { case: "header" as const, value: { path: "upload.txt", explicitEnd: true } } };
  const half = { part: { case: "chunk" as const, value: { data: LARGE } } };
  const upload = first.raw.send(ask(file.uploadFile, header, half), { end: false });
  const watch = first.raw.send(ask(admin.watchEvents, {}));
  const staged = () => readdirSync(path.join(volume, ".safefile/uploads")).length;
  while (staged() === 0) await sleep(10);
  await someoneWaits(world);

  two.signal("SIGSTOP");
  one.signal("SIGTERM");
  while ((await health(first.raw)) === "SERVING") await sleep(10);
  assert.equal(said(await upload), DRAINING);
  const watched = await watch;
  assert.deepEqual([watched.code, watched.info?.reason], ["UNAVAILABLE", "REPLICA_DRAINING"]);
  assert.equal((watched.messages[0] as WatchEventsResponse).event.case, "heartbeat");
  assert.equal(said(await waiting), DRAINING, "the one that waited for a lease");
  assert.deepEqual(await one.exited, { code: 0, signal: null }, one.logs());
  await endLease();
  await assertHandedOver(world);
  for (const name of ["held.txt", "upload.txt"])
    assert.equal((await second.raw.send(ask(file.statFile, { path: name }))).code, "NOT_FOUND");
});

test("I7: a replica that drains for longer than the death limit keeps its heartbeat, so no survivor stops its changes", async (t) => {
  const env = { SAFEFILE_DRAIN_MS: "60000", SAFEFILE_INCARNATION_DEAD_MS: "2000", SAFEFILE_HEARTBEAT_MS: "100" };
  const world = await start(t, env);
  const { one, first, second } = world;
  const endLease = await hold(world);
  const options = { lockWait: create(DurationSchema, { seconds: 60n }) };
  const waiting = first.raw.send(ask(file.writeFile, { path: "held.txt", data: LARGE, options }));
  await someoneWaits(world);
  one.signal("SIGTERM");
  while ((await health(first.raw)) === "SERVING") await sleep(10);
  await sleep(6_000); // Three times the death limit.
  await endLease();
  assert.equal((await waiting).code, "OK", `the drain waited for it\n${one.logs()}\n${world.two.logs()}`);
  assert.deepEqual(await one.exited, { code: 0, signal: null }, one.logs());
  assert.deepEqual(Buffer.from((await second.client.read("held.txt")).bytes), LARGE);
});

test("a second SIGINT ends the replica at once", async (t) => {
  const world = await start(t, { SAFEFILE_DRAIN_MS: "600000" });
  const { one, first } = world;
  await hold(world);
  const options = { lockWait: create(DurationSchema, { seconds: 600n }) };
  const waiting = first.raw.send(ask(file.writeFile, { path: "held.txt", data: LARGE, options }));
  await someoneWaits(world);
  one.signal("SIGINT");
  while ((await health(first.raw)) === "SERVING") await sleep(10);
  one.signal("SIGINT");
  assert.deepEqual(await one.exited, { code: 75, signal: null });
  // Bare grpc-js may report a connection that breaks after a GOAWAY as a reset stream. Our client repeats both.
  const { code, message } = await waiting;
  assert.match(`${code} ${message}`, /^(UNAVAILABLE|INTERNAL Received RST_STREAM with code [02])\b/);
});

test("the only replica of a volume answers reads while it drains, and refuses changes", async (t) => {
  const world = await start(t, { SAFEFILE_DRAIN_MS: "600000" });
  const { one, two, first } = world;
  await first.client.write("there.txt", Buffer.from("there"));
  await two.stop();
  await hold(world);
  void first.raw.send(ask(file.writeFile, { path: "held.txt", data: LARGE }));
  await someoneWaits({ ...world, second: first });
  one.signal("SIGTERM");
  while ((await health(first.raw)) !== "NOT_SERVING") await sleep(10);
  const refused = await first.raw.send(ask(file.writeFile, { path: "new.txt", data: Buffer.from("new") }));
  assert.equal(said(refused), DRAINING);
  assert.ok(refused.retryAfterMs !== undefined, "says when to try again");
  assert.equal(Buffer.from((await first.client.read("there.txt")).bytes).toString(), "there");
});
