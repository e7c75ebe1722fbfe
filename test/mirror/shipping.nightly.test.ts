import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import test from "node:test";
import { parseKeys } from "../../services/history/packs/keys.js";
import { MirrorReader } from "../../services/mirror/reader.js";
import { openStore } from "../../services/mirror/stores/open-store.js";
import { MirrorStoreError } from "../../services/mirror/stores/store.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { ChainWriter } from "../../services/monitoring/audit/chain-writer.js";
import { listOf } from "../history/packs/fixture.js";
import { Quota } from "../history/quota.js";
import { flip, stored } from "../integrity/verify/store.js";
import { toWrite } from "../support/core.js";
import { eventually } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";
import { Fixture, type Member, NEVER, round, wholeStates, writesIn } from "./fixture.js";

const DAY_MS = 86_400_000;
const CALL = { kind: "call", identity: "", method: "WriteFile", paths: ["secret-name"] as string[] } as const;
const SEAL = { kind: "anchor", anchor: "a" } as const;
const full = () => new MirrorStoreError("file:///mirror", "written", "no space left on device");

test("changes arrive by themselves, encrypted packs show no path there, and an idle volume sends nothing", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member({ packKeys: parseKeys("ab".repeat(32)), limits: { mirrorMs: 100 } });
  await using chain = new ChainWriter(one.volume, one.incarnation.id, { auditKeepMs: 90 * DAY_MS, auditBytesMax: 1e9 });
  for (const content of ["secret-one", "secret-two"]) {
    await one.write("secret-name", content);
    chain.append(CALL);
    await chain.flush();
    await round(one);
  }
  await one.history.pin("secret-name" as FilePath, 1, true);
  await round(one);
  assert.deepEqual(await fixture.newest(one), ["secret-name@1=secret-one", "secret-name@2=secret-two"]);
  const [state] = await listOf(wholeStates(one.reader));
  assert.deepEqual(state?.manifest.pins, [{ path: "secret-name", revision: 1 }]);
  const [segment] = await listOf(one.reader.auditSegments());
  assert.deepEqual(segment?.bytes, readFileSync(stored(fixture.world.root, "audit/*/*")[0]!));
  assert(!fixture.bytes().includes("secret"));
  await assert.rejects(new MirrorReader(one.reader.store, []).newest(), /add it to the key file/);

  // Neither a barrier nor a seal of the trail is a change.
  await one.history.barrier.begin();
  chain.append(SEAL);
  await chain.flush();
  one.seen.calls.length = 0;
  const { name } = await one.history.manifests.current();
  await round(one);
  await round(one);
  assert.deepEqual(
    one.seen.calls.filter((call) => !/^(stat|list manifests)/.test(call)),
    [],
  );
  assert.equal((await one.history.manifests.current()).name, name);
});

test("I22: a shipper that stops at any step leaves a whole state, and does no harm when it wakes up", async (t) => {
  const fixture = await Fixture.start(t);
  const first = await fixture.member();
  const second = await fixture.member();
  const expected: string[] = [];
  const change = async (member: Member): Promise<void> => {
    const revision = expected.length / 2 + 1;
    await member.changeAll([toWrite("a", `${revision}`), toWrite("b", `${revision}`)]);
    expected.push(`a@${revision}=${revision}`, `b@${revision}=${revision}`);
    expected.sort();
  };
  await change(second);
  await first.ship();
  // Each is matched against the calls of the round so far.
  const steps = [
    /put packs\S+$/,
    /put packs.* list manifests$/,
    /put manifests\S+$/,
    /remove manifests\S+$/,
    /remove packs\S+$/,
  ];
  for (const step of steps) {
    const before = [...expected];
    await change(second);
    await second.history.compact({ mergeAll: true });
    const frozen = Promise.withResolvers<void>();
    const thaw = Promise.withResolvers<void>();
    first.seen.calls.length = 0;
    first.seen.before = () => {
      if (!step.test(first.seen.calls.join(" "))) return undefined;
      frozen.resolve();
      first.seen.before = () => thaw.promise;
      return thaw.promise;
    };
    const pruned = first.mirror.prune(NEVER);
    await Promise.race([frozen.promise, pruned.then(() => assert.fail(`${step} has not come`))]);
    assert.deepEqual(await fixture.newest(first), step.source.startsWith("put") ? before : expected, step.source);

    await change(second);
    await second.mirror.prune(NEVER);
    thaw.resolve();
    await pruned;
    assert.deepEqual(await fixture.newest(second), expected, step.source);
  }
});

test("I22: no state is put while the mirror refuses one of its packs", async (t) => {
  const one = await (await Fixture.start(t)).member();
  const { seen } = one;
  await one.write("a", "1");
  seen.before = () => (seen.calls.at(-1)?.startsWith("put packs") ? Promise.reject(new Error("refused")) : undefined);
  await assert.rejects(one.ship(), /refused/, "the round has gone on without its pack");
  assert.doesNotMatch(seen.calls.join(" "), /put manifests/);
});

test("one replica ships, and another takes over when that one is silent or long fails", async (t) => {
  const fixture = await Fixture.start(t);
  const limits = { mirrorMs: 100, incarnationDeadMs: 60_000 };
  const first = await fixture.member({ limits });
  const second = await fixture.member({ limits });
  await second.write("a", "1");
  await round(first);
  await second.mirror.poll();
  assert.equal((await second.mirror.status()).shipper, first.incarnation.id);
  assert.deepEqual(second.seen.calls, []);

  first.seen.before = () => Promise.reject(new Error("no route"));
  await second.write("a", "2");
  await eventually(async () => {
    await first.mirror.poll();
    assert.match(first.seen.incident ?? "", /no route\. Changes go on/);
  });
  await round(second);
  assert.deepEqual(await fixture.newest(second), ["a@1=1", "a@2=2"]);
  await first.mirror.poll();
  assert.equal(first.seen.incident, undefined);

  const third = await fixture.member({ limits: { ...limits, incarnationDeadMs: 1 } });
  await third.write("a", "3");
  await third.incarnation.beat();
  await round(third);
  assert.equal((await fixture.newest(third)).length, 3);
});

test("a mirror that hangs or is gone delays no write, is an incident, and catches up", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member({ limits: { mirrorMs: 100 } });
  await one.write("a", "1");
  const thaw = Promise.withResolvers<void>();
  one.seen.before = (call) => (call.startsWith("put") ? thaw.promise : undefined);
  await eventually(async () => {
    await one.mirror.poll();
    assert.match(one.seen.incident ?? "", /lags by more than mirrorMs/);
    assert((await one.mirror.status()).pendingBytes > 0);
  });
  await one.write("a", "2");
  // This replaces the files that the round is about to send.
  await one.history.compact({ mergeAll: true });
  thaw.resolve();
  await one.ship();
  assert.deepEqual(await fixture.newest(one), ["a@1=1", "a@2=2"]);

  renameSync(fixture.directory, `${fixture.directory}.away`);
  await assert.rejects(one.ship(), /cannot be listed: the directory does not exist/);
  renameSync(`${fixture.directory}.away`, fixture.directory);
  for (const file of fixture.files()) rmSync(file);
  await one.ship();
  assert.deepEqual(await fixture.newest(one), ["a@1=1", "a@2=2"]);
  assert.equal((await one.mirror.status()).problem, undefined);
});

test("I22: a wait finds a pack that the mirror has lost, and no expiry removes the last whole state", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member();
  await one.write("a", "1");
  await one.ship();
  const first = fixture.files("packs/*");
  await one.write("a", "2");
  await one.ship();
  for (const file of fixture.files("packs/*")) if (!first.includes(file)) rmSync(file);
  one.seen.before = (call) => (call.startsWith("put") ? Promise.reject(full()) : undefined);
  await assert.rejects(one.mirror.prune(NEVER), /no space/);
  const [whole] = await listOf(wholeStates(one.reader));
  assert.deepEqual(await fixture.revisionsIn(one.reader, whole!), ["a@1=1"]);
  one.seen.before = undefined;
  await one.ship();
  for (const file of fixture.files("packs/*")) rmSync(file);
  await one.ship();
  assert.deepEqual(await fixture.newest(one), ["a@1=1", "a@2=2"]);
});

test("a mirror goes on after its mount point was empty for some rounds", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member();
  const change = (content: string) => one.write("a", content).then(one.ship);
  await change("1");
  renameSync(fixture.directory, `${fixture.directory}.disk`);
  mkdirSync(fixture.directory);
  for (const content of ["2", "3"]) await change(content);
  rmSync(fixture.directory, { recursive: true });
  renameSync(`${fixture.directory}.disk`, fixture.directory);
  await change("4");
  assert.equal((await fixture.newest(one)).length, 4);
  assert.equal(stored(fixture.world.root, "mirror/offered.*").length, 1);
});

test("nothing is put into a directory that a link places within the volume", async (t) => {
  const { directory, url, world } = await Fixture.start(t);
  mkdirSync(`${world.root}/inside`);
  symlinkSync(`${world.root}/inside`, `${directory}/link`);
  const store = await openStore(`${url}/link`, world.root);
  await assert.rejects(store.put("packs/a", Readable.from([])), /lies within the volume/);
  assert.deepEqual(readdirSync(`${world.root}/inside`), []);
});

test("I22: the mirror refuses another volume, and a copy that has diverged", async (t) => {
  const fixture = await Fixture.start(t);
  const { cleanup, root } = fixture.world;
  const one = await fixture.member();
  await one.write("a", "1");
  await one.ship();
  const copy = await tempVolume(cleanup);
  cpSync(root, copy, { recursive: true, filter: (file) => !file.includes("/incarnations/") });
  await one.write("a", "2");
  await one.ship();
  const { url } = await startRedis({ cleanup });
  const strangers = [
    [await fixture.member({ root: await tempVolume(cleanup) }), /holds the history of another volume/],
    [await fixture.member({ root: copy, indexUrl: url, lockUrl: url }), /from a copy of this volume/],
  ] as const;
  for (const [stranger, why] of strangers) {
    await assert.rejects(stranger.ship(), why);
    // Neither does it help to have come further.
    for (let swap = 0; swap < 12; swap++) await stranger.history.barrier.begin();
    await assert.rejects(stranger.mirror.prune(NEVER), why);
    await assert.rejects(listOf(stranger.mirror.verify({ allStates: false, dryRun: false }, NEVER)), why);
    assert.match(stranger.seen.incident ?? "", /set a new mirrorUrl/);
    assert.deepEqual(writesIn(stranger), []);
  }
  await one.write("a", "3");
  await one.ship();
  assert.equal((await fixture.newest(one)).length, 3);
});

test("a pack that is damaged before it arrives holds nothing else back, and the last whole state stays", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member({ limits: { mirrorMs: 100, mirrorKeepMs: 0 } });
  await one.write("a", "1");
  await one.ship();
  await one.write("b", "1");
  await one.history.barrier.seal();
  await one.history.maintain("packing", undefined, (run) => run.compact());
  const { packs, heads = [] } = one.history.manifests.known.manifest;
  const [pack, table] = [packs, heads].map(
    (all) => stored(fixture.world.root, `history/packs/${all.at(-1)?.name}`)[0]!,
  );
  const sound = flip(pack!, 81);
  flip(table!, 81);
  await one.write("c", "1");
  await assert.rejects(one.ship(), new RegExp(`lacks packs/${packs.at(-1)?.name}, because the volume's own copy`));
  await assert.rejects(one.mirror.prune(NEVER), /lacks packs/);
  const partial = await one.reader.newest();
  assert.deepEqual([partial?.lost, partial?.manifest.packs.length], [[`packs/${packs.at(-1)?.name}`], 3]);
  const whole = await listOf(wholeStates(one.reader));
  assert.deepEqual(await fixture.revisionsIn(one.reader, whole[0]!), ["a@1=1"]);
  writeFileSync(pack!, sound);
  await one.ship();
  assert.deepEqual(await fixture.newest(one), ["a@1=1", "b@1=1", "c@1=1"]);
});

test("a full volume is shipped, with the contents that its packs leave in objects", async (t) => {
  const fixture = await Fixture.start(t);
  const quota = new Quota(fixture.world.root, 8 * 1024 * 1024);
  const one = await fixture.member({ tamper: quota.tamper, packKeys: parseKeys("cd".repeat(32)) });
  await one.reserve.fill();
  const content = randomBytes(1536 * 1024);
  await one.write("a", content);
  quota.fill("bytes", "inodes");
  await one.ship();
  quota.lift();
  assert.equal(fixture.files("objects/*").length, 1);
  assert(!fixture.bytes().includes(content.subarray(0, 64)));
  assert.deepEqual(await fixture.newest(one), [`a@1=${content.toString("latin1")}`]);
  const [object] = stored(fixture.world.root, "objects/*/*");
  flip(object!, 5);
  const [pack] = one.history.manifests.known.manifest.packs;
  assert.deepEqual(await one.mirror.selfRepair.fetch(pack!.name), { result: "fetched" });
  assert(readFileSync(object!).equals(content));
});

test("a verification finds damage in each kind of file of the mirror, and sends it again", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member();
  await using chain = new ChainWriter(one.volume, one.incarnation.id, { auditKeepMs: 90 * DAY_MS, auditBytesMax: 1e9 });
  for (const content of ["1", "2"]) {
    await one.write("a", content);
    chain.append(CALL);
    await chain.flush();
    await one.ship();
  }
  const verify = async (dryRun: boolean, allStates = false) =>
    (await listOf(one.mirror.verify({ allStates, dryRun }, NEVER))).flatMap((each) =>
      "finding" in each ? each.finding : [],
    );
  assert.deepEqual(await verify(true, true), []);
  const { packs, heads = [] } = one.history.manifests.known.manifest;
  const kinds = [`packs/${packs[0]?.name}`, `packs/${heads.at(-1)?.name}`, "audit/*/*.0-*", "manifests/*"];
  const tried = new Set<string>();
  for (const kind of kinds)
    for (const damage of [(file: string) => flip(file, 85), (file: string) => flip(file, -1), rmSync]) {
      if (!kind.startsWith("packs") && tried.has(kind)) continue;
      tried.add(kind);
      damage(fixture.files(kind).at(-1)!);
      const before = fixture.bytes();
      assert.deepEqual(
        (await verify(true)).map(({ repaired }) => repaired),
        [false],
        kind,
      );
      assert.deepEqual(fixture.bytes(), before);
      assert.deepEqual(
        (await verify(false)).map(({ repaired }) => repaired),
        [true],
        kind,
      );
      assert.deepEqual(await verify(true), [], kind);
    }
  assert.deepEqual(await fixture.newest(one), ["a@1=1", "a@2=2"]);
  assert.equal((await verify(true, true)).length, 1, "the damaged state is an earlier one now");
});
