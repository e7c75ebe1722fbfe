/** What the conformance suite cannot see of the TypeScript client: its memory, dropped objects, and nested updates. */

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { after, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { InterceptingCall, type Interceptor } from "@grpc/grpc-js";
import { SafefileClient } from "@safefile/client";
import { Relay } from "../conformance/relay.js";
import { run } from "../install/machine.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const MIB = 1024 * 1024;
setFlagsFromString("--expose-gc");
const collect: () => void = runInNewContext("gc");

const cleanup = Cleanup.of({ after });
const { client: other, replica } = await startWorld(cleanup);
await other.upload("film", Buffer.alloc(12 * MIB, 1));

/** A client behind a relay, with the number of its open calls. */
async function observed(t: TestContext) {
  const relay = new Relay(() => Number(replica.address.split(":").at(-1)));
  const address = `127.0.0.1:${await relay.start()}`;
  const calls = { open: 0 };
  const counting: Interceptor = (options, next) =>
    new InterceptingCall(next(options), {
      start(metadata, _, start) {
        calls.open++;
        start(metadata, {
          onReceiveStatus(status, pass) {
            calls.open--;
            pass(status);
          },
        });
      },
    });
  const client = new SafefileClient({ address, interceptors: [counting] });
  t.after(() => client.close());
  t.after(() => relay.stop());
  return { client, relay, address, calls };
}

const afterCollecting = (check: () => void) =>
  eventually(() => {
    collect();
    check();
  });

test("a paused download holds little more than its window, delays no other, and ends when its stream is destroyed", async (t) => {
  const { client, relay, calls } = await observed(t);
  const paused = await Promise.all([0, 1, 2, 3].map(async () => (await client.download("film")).readable()));
  for (const stream of paused.slice(2)) stream.read(0);
  await client.read("film");
  const heldMiB = (relay.answeredBytes / MIB - 12) / paused.length;
  t.diagnostic(`${heldMiB.toFixed(2)} MiB each`);
  assert.ok(heldMiB <= 5, `${heldMiB} MiB each`);
  for (const stream of paused) stream.destroy();
  await eventually(() => assert.equal(calls.open, 0));
  assert.ok(paused.every((stream) => stream.closed));
});

test("dropped downloads and watches end their calls, and one that is awaited goes on", async (t) => {
  const { client, calls } = await observed(t);
  const awaited = client.changes("awaited").next();
  await (async () => {
    await client.download("film");
    await client.watch("dropped").next();
    const states = client.follow("dropped");
    await states.next();
    await other.write("dropped/a", "x");
    await states.next();
  })();
  await afterCollecting(() => assert.equal(calls.open, 1));
  await other.write("awaited", "x");
  assert.equal((await awaited).value.revision.path, "awaited");
});

test("a dropped client closes its connection", async (t) => {
  const { relay, address } = await observed(t);
  await (() => new SafefileClient({ address }).stat("film"))();
  await afterCollecting(() => assert.ok(!relay.hasConnections));
});

test("close lets a CommonJS program exit, and its change under way finishes", async () => {
  const program = `const client = new (require("@safefile/client").SafefileClient)({ address: process.argv[1] });
    const say = (call) => call.then(() => console.log("done"), (error) => console.log(error.status));
    say(client.lead("boss", async ({ signal }) => {
      const download = await client.download("film");
      say(client.changes("quiet").next());
      say(client.locks.acquire("boss", { session: "another", lockWaitMs: 600000 }));
      const source = async function* () {
        await client.stat("film");
        client.close();
        say(download.bytes(Infinity));
        yield Buffer.from("x");
      };
      say(client.upload("last", source()));
      await require("node:events").once(signal, "abort");
    }));`;
  const said = await run([process.execPath, "--no-experimental-require-module", "-e", program, replica.address]);
  assert.deepEqual(said.trim().split("\n").sort(), [...Array(4).fill("CANCELLED"), "done"]);
});

test("a connection that is never completed is made anew", async (t) => {
  const { client, relay } = await observed(t);
  relay.freeze();
  const asked = client.stat("film");
  await eventually(() => assert.equal(relay.accepted, 1));
  relay.stall();
  await asked;
});

test("updates within each other, or that wait for each other, do not deadlock", async (t) => {
  const { client } = await observed(t);
  const add = (path: string, first?: () => unknown) => {
    let once = first;
    const transform = async (text: string) => {
      await once?.();
      once = undefined;
      return `${text}x`;
    };
    return client.updateText(path, transform, { initial: "" });
  };
  await Promise.all([add("left", () => add("right")), add("right", () => add("left"))]);
  const second = Promise.withResolvers<void>();
  await Promise.all([add("left", () => second.promise), add("left", second.resolve)]);
  assert.equal((await client.readText("left")).text, "xxxx");
});

test("an update outlasts its turn lock, but not an enclosing lock", async (t) => {
  const { client } = await observed(t);
  const update = (underTurnLock: () => Promise<unknown>) => {
    let runs = 0;
    const transform = async () => {
      await (++runs === 1 ? other.write("turn", "rival") : underTurnLock());
      return `mine ${runs}`;
    };
    return client.update("turn", transform, { initial: "", attempts: 2 });
  };
  await update(async () => {
    assert.ok(await other.leader("turn"));
    while (await other.leader("turn")) await sleep(100);
  });
  const deposed = client.locks.withLock("outer", ({ lockId }) => update(() => other.locks.break(lockId, "a test")));
  await assert.rejects(deposed, { reason: "LOCK_LOST" });
  assert.equal((await client.readText("turn")).text, "rival");
  assert.equal(await other.leader("turn"), undefined);
});

test("the generator of a failed upload does not empty a file", async () => {
  const source = (async function* () {
    yield Buffer.from("once");
  })();
  await other.write("spent", "before");
  await assert.rejects(other.upload("spent", source, { sizeBytes: 5 }));
  await assert.rejects(other.upload("spent", source), /read by an earlier upload/);
  assert.equal((await other.readText("spent")).text, "before");
});

test("a stream that has been read to its end does not empty a file", async () => {
  const source = Readable.from([Buffer.from("once")]);
  await other.upload("used", source);
  await assert.rejects(other.upload("used", source), { reason: "ARGUMENT_INVALID", outcome: "NOT_COMMITTED" });
});
