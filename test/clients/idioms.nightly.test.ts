/**
 * What spares a program its own loops and plumbing: update, strings, locks in scope, profiles, and watches of changes.
 */
import assert from "node:assert/strict";
import { mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { status as Code } from "@grpc/grpc-js";
import { ProfileError, SafefileClient, SafefileError } from "@safefile/client";
import { codeOf, ROOT, run } from "../install/machine.js";
import { Cleanup } from "../support/cleanup.js";
import { NODE, tempDir } from "../support/cli.js";
import { connect, flush, startWorld } from "../support/world.js";
import { FakeServer } from "./fake-server.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume, redis } = await startWorld(cleanup);
const { client: other } = connect(cleanup, replica);
const text = (name: string) => readFile(path.join(volume, name), "utf8");
const next = (count: string) => String(Number(count) + 1);
const NOW = { lockWaitMs: 0 };

test("the first example of the README has at most 12 lines, and counts", async () => {
  const code = codeOf("clients/typescript/README.md", "import ");
  assert.ok(code.trimEnd().split("\n").length <= 12);
  const cwd = await tempDir(cleanup);
  await symlink(path.join(ROOT, "node_modules"), `${cwd}/node_modules`);
  await writeFile(`${cwd}/main.mjs`, code);
  await client.write("visits.txt", "41");
  assert.equal(await run([NODE, "main.mjs"], { cwd, env: { SAFEFILE_ADDRESS: replica.address } }), "42\n");
  assert.equal(await text("visits.txt"), "42");
});

test("rival updates lose nothing, also while they create the file", async () => {
  const rivals = [client, other, client, other, client, other];
  const done = await Promise.all(rivals.map((each) => each.updateText("count", next, { initial: "0" })));
  assert.deepEqual(done.map((each) => each.text).sort(), ["1", "2", "3", "4", "5", "6"]);
  assert.equal(await text("count"), "6");
});

test("an update begins again when another program changes a file without history, or it is deleted", async () => {
  await writeFile(`${volume}/outside`, "a");
  const seen: string[] = [];
  const transform = async (found: string) => {
    seen.push(found);
    if (seen.length === 1) await writeFile(`${volume}/outside`, "bb");
    if (seen.length === 2) await other.remove("outside");
    return `${found}!`;
  };
  await client.updateText("outside", transform, { initial: "new" });
  assert.deepEqual(seen, ["a", "bb", "new"]);
  assert.equal(await text("outside"), "new!");
});

test("an update writes only a new content, and ends with its attempts, an error, its deadline or its signal", async () => {
  await assert.rejects(client.updateText("ends", next), { reason: "PATH_NOT_FOUND", outcome: "NOT_COMMITTED" });
  assert.equal((await client.update("ends", (bytes) => bytes, { initial: "a" })).changed, true);
  const same = await client.update("ends", (bytes) => bytes);
  assert.deepEqual([same.changed, same.result, same.file?.revision], [false, undefined, 1n]);
  assert.equal((await client.update("ends", (bytes) => bytes.fill(0x62))).changed, true);

  let runs = 0;
  const losing = async () => {
    await other.write("ends", `rival ${++runs}`);
    return "mine";
  };
  await assert.rejects(client.update("ends", losing, { attempts: 3 }), { reason: "PRECONDITION_FAILED" });
  // A conflict of the function's own is no reason for another round.
  const failing = async () => {
    runs++;
    await other.write("ends", "never", { ifRevision: 1 });
    return "mine";
  };
  await assert.rejects(client.update("ends", failing), { reason: "PRECONDITION_FAILED" });
  assert.equal(runs, 4);
  const never = () => new Promise<string>(() => undefined);
  const late = { status: "DEADLINE_EXCEEDED", outcome: "NOT_COMMITTED" };
  await assert.rejects(client.update("ends", never, { deadlineMs: 50 }), late);
  const stop = new AbortController();
  const stopping = () => {
    stop.abort();
    return "mine";
  };
  await assert.rejects(client.update("ends", stopping, { signal: stop.signal }), { ...late, status: "CANCELLED" });
  await assert.rejects(
    client.update("ends", () => undefined as never),
    TypeError,
  );
  assert.equal(await text("ends"), "rival 3");
});

test("an unknown outcome never runs the function again", async () => {
  class Unanswered extends SafefileClient {
    override async write(...call: Parameters<SafefileClient["write"]>): Promise<never> {
      await super.write(...call);
      throw new SafefileError(Code.UNAVAILABLE, "The answer was lost.", { outcome: "UNKNOWN" });
    }
  }
  using unanswered = new Unanswered({ address: replica.address });
  await assert.rejects(unanswered.updateText("once", next, { initial: "0" }), { outcome: "UNKNOWN" });
  assert.equal(await text("once"), "1");
});

test("strings are contents in every call, and text is never mended", async () => {
  await client.write("s/a", "\ufeffä\r\n");
  await client.append("s/a", "😀");
  await client.patch("s/a", [{ offset: 3, length: 2, data: "ö" }]);
  assert.equal((await client.readText("s/a")).text, "\ufeffö\r\n😀");
  await client.transaction((tx) => tx.write("s/b", "é").patch("s/a", [{ offset: 0, length: 3, data: "ü" }]));
  await client.transaction([{ action: "append", path: "s/b", data: "è" }]);
  await client.changeTree([{ action: "write", path: "s/c", data: "ç" }]);
  for await (const { error } of client.writeMany([{ path: "s/d", data: "ð" }])) assert.equal(error, undefined);
  assert.deepEqual(await Promise.all(["s/a", "s/b", "s/c", "s/d"].map(text)), ["üö\r\n😀", "éè", "ç", "ð"]);
  // The limit of one message counts bytes, not characters.
  assert.equal((await client.write("s/large", "ä".repeat(600_000))).file?.sizeBytes, 1_200_000n);

  await assert.rejects(client.write("s/half", "😀".slice(0, 1)), /half of a surrogate pair/);
  await client.write("s/latin", Buffer.from("café", "latin1"));
  await assert.rejects(client.readText("s/latin"), /s\/latin is not text in UTF-8/);
  await assert.rejects(client.updateText("s/latin", next), /s\/latin is not text in UTF-8/);
});

test("every kind of change inside withLock acts under the lock", async () => {
  await client.write("free", "0");
  await client.locks.withLock({ path: "l", subtree: true }, async () => {
    await client.write("l/a", "1", NOW);
    await client.updateText("l/a", next, NOW);
    await client.upload("l/up", Buffer.from("up"), NOW);
    await client.move("free", "l/moved", NOW);
    await client.transaction((tx) => tx.write("elsewhere", "1").write("l/tx", "1"), NOW);
    await client.changeTree([{ action: "write", path: "l/tree", data: "1" }], NOW);
    for await (const { error } of client.writeMany([{ path: "l/many", data: "1", ...NOW }])) assert.ifError(error);
    await client.locks.withLock("inner", () => client.write("l/nested", "1", NOW));
    // The service refuses a pin that names a lock.
    await client.pin("l/a", 1);
    await client.treeJobs.run({ action: "copy", path: "l/a", target: "l/copy" });
  });
  assert.deepEqual([await text("l/a"), await text("l/copy")], ["2", "2"]);
});

test("a job that is started inside withLock waits for the lock, and goes on after its release", async () => {
  const { operationId } = await client.write("started", "1");
  const { restoreId } = await client.locks.withLock("started", async () => {
    const started = await client.startRestore("started", { asOf: { operation: operationId } });
    await client.write("started", "2", NOW);
    return started;
  });
  for await (const _ of client.watchRestore(restoreId));
  assert.equal(await text("started"), "1");
});

test("other tasks and clients do not get the lock, and an error names the client's own", async () => {
  const inside = Promise.withResolvers<string>();
  const tried = Promise.withResolvers();
  const left = Promise.withResolvers();
  let straggler: Promise<unknown> | undefined;
  const working = client.locks.withLock("mine", async ({ lockId }) => {
    straggler = left.promise.then(() => client.write("mine", "later", NOW));
    inside.resolve(lockId);
    await tried.promise;
    await assert.rejects(other.write("mine", "x", NOW), { reason: "LOCK_TIMEOUT", message: /lock_wait\.$/ });
    await assert.rejects(client.locks.acquire("mine", NOW), /itself holds a lock there/);
  });
  const says = new RegExp(`itself holds a lock there, ${await inside.promise}: pass it as .lockId.`);
  try {
    await assert.rejects(client.write("mine", "x", NOW), {
      reason: "LOCK_TIMEOUT",
      outcome: "NOT_COMMITTED",
      message: says,
    });
  } finally {
    tried.resolve(undefined);
  }
  await working;
  left.resolve(undefined);
  await straggler;
  assert.equal(await text("mine"), "later");
});

test("once its lock is broken, the work changes nothing, whatever the lock covers", async () => {
  const work = async ({ lockId }: { lockId: string }) => {
    await other.locks.break(lockId, "a test");
    await assert.rejects(client.write("broken-not", "never"), { reason: "LOCK_LOST" });
    await client.write("broken/a", "never");
  };
  await assert.rejects(client.locks.withLock({ path: "broken", subtree: true }, work), { reason: "LOCK_LOST" });
  await assert.rejects(text("broken-not"), { code: "ENOENT" });
});

test("fromEnvironment follows the rules of the command", async () => {
  const home = await tempDir(cleanup);
  const fake = await FakeServer.start(cleanup);
  fake.put("a", "1");
  await mkdir(`${home}/safefile`);
  await writeFile(`${home}/safefile/token`, "secret\n");
  const profiles = `{ usual: { addresses: ["${fake.address}"], tokenFile: token }, real: { addresses: ["${replica.address}"] } }`;
  await writeFile(`${home}/safefile/config.yaml`, `\ufeffprofile: usual\r\nprofiles: ${profiles}`);
  const env = { XDG_CONFIG_HOME: home };
  for (const [options, sent] of [
    [{ env }, "Bearer secret"],
    [{ env, token: "own" }, "Bearer own"],
    [{ env, address: fake.address }, undefined],
    [{ env: { ...env, SAFEFILE_ADDRESS: fake.address } }, undefined],
    [{ env: { ...env, SAFEFILE_ADDRESS: replica.address }, profile: "usual" }, "Bearer secret"],
  ] as const) {
    using made = await SafefileClient.fromEnvironment(options);
    await made.stat("a");
    assert.equal(fake.seen.pop()!.authorization, sent);
  }
  using real = await SafefileClient.fromEnvironment({ env: { ...env, SAFEFILE_PROFILE: "real" } });
  assert.equal((await real.stat("")).volume, "main");
  await assert.rejects(SafefileClient.fromEnvironment({ env, profile: "none" }), ProfileError);
  await assert.rejects(SafefileClient.fromEnvironment({ env: { ...env, SAFEFILE_ADDRESS: "" } }), /ADDRESS is empty/);
});

// The last test, because it empties Redis.
test("changes yields only changes, resumes behind one, and throws at a gap", async () => {
  const onStarted = async () => {
    await client.write("w/a", "1");
    await client.write("w/b", "1");
  };
  const live = client.changes("w", { onStarted });
  const { value: first } = await live.next();
  await live.return(undefined);
  assert.equal(first.revision.path, "w/a");
  const resumed = client.changes("w", { resumeToken: first.resumeToken });
  assert.equal((await resumed.next()).value.revision.path, "w/b");
  await flush(redis);
  await assert.rejects(resumed.next(), { status: "DATA_LOSS", message: /Changes of w may be missing/ });
});
