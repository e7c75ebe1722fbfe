/** Many callers of one tree share its reads, and each keeps its own rights. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { AdminService, SafefileClient, type State } from "@safefile/client";
import { Redis } from "ioredis";
import { Cleanup } from "../../support/cleanup.js";
import { eventually, until } from "../../support/eventually.js";
import { Guarded } from "../../system/guarded.js";
import { deltasComputedBy } from "../deltas.js";
import { readState } from "../states.js";

const permit = (name: string, path: string) =>
  `permit (principal == Safefile::Identity::"token:${name}", action, resource in Safefile::Path::"${path}");`;
const RULES = [
  'permit (principal == Safefile::Identity::"token:ops", action, resource);',
  ...["amy", "bob", "eve"].map((name) => permit(name, "conf")),
  'forbid (principal == Safefile::Identity::"token:eve", action, resource in Safefile::Path::"conf/db/secret");',
  ...[permit("amy", "www"), permit("amy", "www.releases"), permit("bob", "www")],
].join("\n");

const cleanup = Cleanup.of({ after });
const guarded = await Guarded.prepare(cleanup, RULES, { ops: [], amy: [], bob: [], eve: [] });
const replica = await guarded.start({ watchHeartbeatMs: 500 });
const ops = new SafefileClient({ address: replica.address, token: "ops" });
const redis = new Redis(guarded.redis.url);
cleanup.defer(() => ops.close());
cleanup.defer(() => redis.disconnect());
const callers = Object.fromEntries(["amy", "bob", "eve"].map((name) => [name, guarded.as(replica, name).raw]));
type Request = Parameters<typeof readState>[1];
const read = (name: string, request: Request) => readState(callers[name] ?? assert.fail(name), request);

const bytesFromRedis = async () => Number(/total_net_output_bytes:(\d+)/.exec(await redis.info("stats"))?.[1]);

/** Lets the requests arrive together, however slow this process is. */
async function together<T>(send: () => Promise<T>[]): Promise<T[]> {
  await Promise.all(Object.keys(callers).map((name) => read(name, { paths: [] })));
  replica.signal("SIGSTOP");
  const answers = Promise.all(send());
  // A read of Redis takes turns of the event loop, in which the requests leave.
  for (let turn = 0; turn < 20; turn++) await redis.ping();
  replica.signal("SIGCONT");
  return await answers;
}

await ops.transaction((tx) => tx.write("conf/app", "0").write("conf/quiet", "0"));

test("the deltas of 50 followers take a few reads, and not 50", async () => {
  const costOf = async (followers: number) => {
    const { resumeToken: changedSince } = await read("amy", { tree: "conf" });
    await ops.write("conf/app", `${followers}`);
    const names = Array.from({ length: followers }, (_, at) => (at % 2 ? "amy" : "bob"));
    return await deltasComputedBy(redis, async () => {
      const answers = await together(() => names.map((name) => read(name, { tree: "conf", changedSince })));
      for (const { delta, texts } of answers) assert.deepEqual([delta, texts["conf/app"]], [true, `${followers}`]);
    });
  };
  const [one, fifty] = [await costOf(1), await costOf(50)];
  assert(one >= 1 && fifty <= one + 10, `${one} reads for one, and ${fifty} for fifty`);
});

test("callers of one read get the deltas of their own tokens, and only what they may see", async () => {
  const tokenOf = async (name: string) => (await read(name, { tree: "conf" })).resumeToken;
  const beforeCapture = await tokenOf("amy");
  await ops.captures.run("conf");
  const [old, ofEve] = [await tokenOf("amy"), await tokenOf("eve")];
  await ops.transaction((tx) => tx.write("conf/one", "1").write("conf/db/secret/key", "k"));
  const recent = await tokenOf("bob");
  await ops.write("conf/two", "2");
  const asked = [recent, recent, old, beforeCapture].map((token) => ["amy", token] as const);
  const answers = await together(() =>
    [...asked, ["eve", ofEve] as const, ["eve", old] as const].map(([name, changedSince]) =>
      read(name, { tree: "conf", changedSince }),
    ),
  );
  const seen = answers.map(({ delta, texts }) => [
    delta,
    ...["conf/quiet", "conf/two"].filter((path) => path in texts),
  ]);
  const [delta, whole] = [
    [true, "conf/two"],
    [false, "conf/quiet", "conf/two"],
  ];
  assert.deepEqual(seen, [delta, delta, delta, whole, delta, whole]);
  assert.equal(answers[2]?.texts["conf/db/secret/key"], "k");
  for (const { texts } of answers.slice(4)) {
    // The hidden write has made this directory.
    assert.deepEqual([texts["conf/db"], texts["conf/one"]], ["/", "1"]);
    assert.doesNotMatch(Object.keys(texts).join(), /secret/);
  }
});

test("callers with different rules share one delta, but not the failure of a file that only one may read", async () => {
  const names = ["amy", "eve"];
  const deltasAfter = async (change: () => Promise<unknown>) => {
    const tokens = await Promise.all(names.map(async (name) => (await read(name, { tree: "conf" })).resumeToken));
    await change();
    return await together(() =>
      names.map((name, at) =>
        read(name, { tree: "conf", changedSince: tokens[at] ?? "" }).then(
          ({ delta }) => delta,
          ({ reason }) => reason,
        ),
      ),
    );
  };
  // The replica may stop in the middle of a turn, and then take the two requests apart. The least of five leaves that out.
  const costs: number[] = [];
  for (const text of "12345")
    costs.push(await deltasComputedBy(redis, () => deltasAfter(() => ops.write("conf/app", text))));
  assert.equal(Math.min(...costs), 1);
  const outcomes = await deltasAfter(() => ops.upload("conf/db/secret/large", Buffer.alloc(65 << 20)));
  await ops.remove("conf/db/secret/large");
  assert.deepEqual(outcomes, ["LIMIT_EXCEEDED", true]);
});

test("a caller without the right to a release gets nothing from the read of one that has it", async () => {
  await ops.changeTree([
    { action: "write", path: "www.releases/1/page", data: Buffer.from("page") },
    { action: "link", path: "www", target: "www.releases/1" },
  ]);
  for (const request of [{ tree: "www" }, { paths: ["www/page"] }]) {
    const outcomeOf = (name: string) =>
      read(name, request).then(
        ({ texts }) => texts["www/page"],
        ({ reason }) => reason,
      );
    const outcomes = await together(() => ["amy", "bob", "amy", "bob"].map(outcomeOf));
    assert.deepEqual(outcomes, ["page", "PERMISSION_DENIED", "page", "PERMISSION_DENIED"]);
  }
});

test("a follower's delta does not read the changes of other trees from Redis", async () => {
  const states = ops.follow("conf");
  await states.next();
  const change = async (text: string) => {
    await ops.write("conf/app", text);
    await until(async () => (await states.next()).value.text("conf/app") === text);
  };
  await change("watching");
  const marks = ops.watch("last");
  await marks.next();
  await ops.transaction((tx) => {
    for (let at = 0; at < 300; at++) tx.write(`${"d".repeat(200)}/${"x".repeat(200)}${at}`, "");
  });
  // The feed has read those changes once a watch has had a later one.
  await ops.write("last/file", "");
  for await (const { event } of marks) if (event.case === "change") break;
  const logBytes = 300 * 400;
  const before = await bytesFromRedis();
  await change("after");
  const sentBytes = (await bytesFromRedis()) - before;
  assert(sentBytes < logBytes / 2, `${sentBytes} bytes`);
  await states.return(undefined);
});

test("the follower of a quiet tree gets a new state when its rights change", async (t) => {
  const eve = new SafefileClient({ address: replica.address, token: "eve" });
  t.after(() => eve.close());
  const states = eve.follow("conf", { signal: AbortSignal.timeout(120_000) });
  const seen = ({ files }: State) => ["conf/db/secret/key", "conf/quiet"].filter((path) => files.has(path));
  assert.deepEqual(seen((await states.next()).value), ["conf/quiet"]);
  const next = states.next();
  // This write is seen only through the watch, which so has begun with the old rights.
  await ops.write("conf/app", "watched");
  await next;
  await guarded.write(RULES.replace("conf/db/secret", "conf/quiet"));
  assert.deepEqual(seen((await states.next()).value), ["conf/db/secret/key"]);
  await states.return(undefined);
});

test("the report counts a watch that was refused", async (t) => {
  const bob = new SafefileClient({ address: replica.address, token: "bob" });
  t.after(() => bob.close());
  await assert.rejects(bob.watch("elsewhere").next(), { reason: "PERMISSION_DENIED" });
  await eventually(async () => {
    const { methods } = await ops.call(AdminService.method.getReport, {});
    assert.equal(methods.find(({ name }) => name === "WatchFiles")?.rejected, 1n);
  });
});
