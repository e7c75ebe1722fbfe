/** ReadFiles with `follow`: one call that brings each next state. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { FileOpsService, type ReadFilesResponse } from "#gen/file_ops_service_pb.js";
import { clientOf, eventsOf } from "../../monitoring/audit/events.js";
import { Cleanup } from "../../support/cleanup.js";
import { eventually, until } from "../../support/eventually.js";
import { ask } from "../../support/raw.js";
import { redisClient } from "../../support/redis.js";
import { Guarded } from "../../system/guarded.js";
import { deltasComputedBy } from "../deltas.js";

const OPS = 'permit (principal == Safefile::Identity::"token:ops", action, resource);';
const AMY = 'permit (principal == Safefile::Identity::"token:amy", action, resource);';
const EVE = [
  'permit (principal == Safefile::Identity::"token:eve", action, resource in Safefile::Path::"conf");',
  'forbid (principal == Safefile::Identity::"token:eve", action, resource in Safefile::Path::"conf/db/secret");',
].join("\n");
const READS_MAX = 64;

const cleanup = Cleanup.of({ after });
const guarded = await Guarded.prepare(cleanup, [OPS, AMY, EVE].join("\n"), { ops: [], amy: [], eve: [] });
const replica = await guarded.start({ watchHeartbeatMs: 200, auditReads: true, readsMax: READS_MAX });
const ops = clientOf(cleanup, replica, "ops");
const redis = redisClient(cleanup, guarded.redis.url);
const callers = Object.fromEntries(["ops", "amy", "eve"].map((name) => [name, guarded.as(replica, name).raw]));

/** A call that collects its messages, and the files of its states. */
async function follow(name: string, tree: string) {
  const messages: ReadFilesResponse[] = [];
  let isOver = false;
  const isLast = (message: object) => messages.push(message as ReadFilesResponse) > 0 && isOver;
  const call = ask(FileOpsService.method.readFiles, { tree, follow: true });
  const answer = (callers[name] ?? assert.fail(name)).send(call, { isLast, deadlineMs: 300_000 });
  const states = () => messages.filter(({ trailer }) => trailer);
  const textOf = (path: string) => {
    const entry = messages.flatMap(({ entries }) => entries).findLast((each) => each.path === path);
    return entry && Buffer.from(entry.data).toString();
  };
  await until(() => states().length > 0);
  const end = () => {
    isOver = true;
    return answer;
  };
  return { messages, answer, states, textOf, end };
}

await ops.transaction((tx) => tx.write("conf/app", "0").write("conf/db/secret/key", "0"));

test("a heartbeat comes first, then the state, and a delta after each operation", async () => {
  const { messages, states, textOf, end } = await follow("amy", "conf");
  await ops.transaction((tx) => tx.write("conf/app", "1").write("conf/new", "1"));
  await until(() => textOf("conf/new") === "1");
  assert.deepEqual([messages[0]?.entries, messages[0]?.trailer], [[], undefined]);
  const [whole, delta] = states();
  assert.deepEqual([whole?.trailer?.delta, delta?.trailer?.delta, textOf("conf/app")], [false, true, "1"]);
  assert(!delta?.entries.some(({ path }) => path === "conf/db/secret/key"));
  const count = messages.length;
  await until("a quiet tree gets heartbeats", () => messages.length > count + 1);
  await end();
});

test("a change costs Redis as many reads for 50 followers as for one", async () => {
  const costOf = async (count: number) => {
    const followers = await Promise.all(
      Array.from({ length: count }, (_, at) => follow(at % 2 ? "amy" : "ops", "conf")),
    );
    const cost = await deltasComputedBy(redis, async () => {
      await ops.write("conf/app", `for ${count}`);
      await until(() => followers.every(({ textOf }) => textOf("conf/app") === `for ${count}`));
    });
    await Promise.all(followers.map(({ end }) => end()));
    return cost;
  };
  // Followers that wake in different turns take a further read. The least of three trials leaves that out.
  const leastOf = async (count: number) =>
    Math.min(await costOf(count), await costOf(count + 1), await costOf(count + 2));
  const [one, fifty] = [await leastOf(1), await leastOf(50)];
  assert(one >= 1 && fifty <= one + 1, `${one} reads for one, and ${fifty} for fifty`);
});

test("followers hold no slot of the reads while they wait", async () => {
  const followers = await Promise.all(Array.from({ length: READS_MAX + 1 }, () => follow("amy", "conf")));
  await ops.write("conf/app", "for many");
  await until(() => followers.every(({ textOf }) => textOf("conf/app") === "for many"));
  await Promise.all(followers.map(({ end }) => end()));
});

test("a hidden change brings its follower no state", async () => {
  const [eve, amy] = await Promise.all([follow("eve", "conf"), follow("amy", "conf")]);
  await ops.write("conf/db/secret/key", "hidden");
  await until(() => amy.textOf("conf/db/secret/key") === "hidden");
  // A state of that change would have been read by now, and would come before these heartbeats.
  const count = eve.messages.length;
  await until(() => eve.messages.length > count + 1);
  assert.equal(eve.states().length, 1);
  await ops.transaction((tx) => tx.write("conf/app", "shown").write("conf/db/secret/key", "last"));
  await until(() => eve.textOf("conf/app") === "shown");
  assert.equal(eve.textOf("conf/db/secret/key"), undefined);
  await Promise.all([eve.end(), amy.end()]);
});

test("a follower goes from release to release, and the audit trail names each", async () => {
  const deploy = (release: number) =>
    ops.changeTree([
      { action: "write", path: `www.releases/${release}/page`, data: Buffer.from(`${release}`) },
      { action: "link", path: "www", target: `www.releases/${release}` },
    ]);
  await deploy(1);
  const { textOf, end } = await follow("amy", "www");
  await deploy(2);
  await until(() => textOf("www/page") === "2");
  await eventually(async () => {
    const paths = (await eventsOf(ops, { identity: "token:amy" })).flatMap((event) => event.paths);
    for (const release of ["www.releases/1", "www.releases/2"]) assert(paths.includes(release), release);
  });
  await end();
});

test("the call ends when its caller loses the right", async () => {
  const { answer } = await follow("eve", "conf");
  await guarded.write([OPS, AMY].join("\n"));
  assert.equal((await answer).code, "PERMISSION_DENIED");
});

test("a replica that stops does not wait for followers, which go on at the next one", async (t) => {
  const next = await guarded.start();
  const client = new SafefileClient({ addresses: [replica.address, next.address], token: "amy" });
  t.after(() => client.close());
  const states = client.follow("conf");
  await states.next();
  const second = states.next();
  const { answer } = await follow("amy", "conf");
  await replica.stop();
  assert.equal((await answer).info?.reason, "REPLICA_DRAINING");
  await client.write("conf/app", "elsewhere");
  assert.equal((await second).value.text("conf/app"), "elsewhere");
});

test("an outage of Redis ends the call, and the error names it", async () => {
  callers.amy = guarded.as(await guarded.start({ watchHeartbeatMs: 200 }), "amy").raw;
  const { answer } = await follow("amy", "conf");
  redis.disconnect();
  await guarded.redis.kill();
  const { info } = await answer;
  assert.deepEqual([info?.reason, typeof info?.metadata.redis], ["INDEX_UNAVAILABLE", "string"]);
});
