import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import test from "node:test";
import { VolumeFullError } from "../../services/errors/index.js";
import type { MirrorDependencies } from "../../services/mirror/dependencies.js";
import { Expiry } from "../../services/mirror/expiry.js";
import { sealed } from "../../services/mirror/sealed.js";
import { encodeState, nameState } from "../../services/mirror/state.js";
import { openStore } from "../../services/mirror/stores/open-store.js";
import { MirrorStoreError } from "../../services/mirror/stores/store.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { ChainWriter } from "../../services/monitoring/audit/chain-writer.js";
import { listOf } from "../history/packs/fixture.js";
import { stored } from "../integrity/verify/store.js";
import { eventually } from "../support/eventually.js";
import { Fixture, NEVER, wholeStates } from "./fixture.js";

const DAY_MS = 86_400_000;
const CALL = { kind: "call", identity: "", method: "WriteFile", paths: ["a"] as string[] } as const;
const full = () => new MirrorStoreError("file:///mirror", "written", "no space left on device");

for (const way of ["a prune", "the expiry"])
  test(`${way} makes room in a full mirror`, async (t) => {
    const fixture = await Fixture.start(t);
    const limits = { mirrorMs: 100, ...(way === "the expiry" && { mirrorKeepMs: 0 }) };
    const first = await fixture.member();
    for (const content of ["1", "2"]) {
      await first.write("a", content);
      await first.ship();
    }
    const one = await fixture.member({ limits });
    const isFull = (): boolean => fixture.files("manifests/*").length > 1;
    one.seen.before = (call) => (call.startsWith("put") && isFull() ? Promise.reject(full()) : undefined);
    await one.write("a", "3");
    await (way === "a prune" ? one.mirror.prune(NEVER) : eventually(() => one.ship()));
    assert.deepEqual(await fixture.newest(one), ["a@1=1", "a@2=2", "a@3=3"]);
  });

test("a state stays for mirrorKeepMs after the next one, and a prune takes purged bytes out at once", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member({ limits: { mirrorKeepMs: 7 * DAY_MS } });
  let aheadMs = 0;
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + aheadMs);
  t.mock.getter(one.time, "nowMs", () => Date.now());
  const passDays = async (days: number): Promise<string[][]> => {
    aheadMs += days * DAY_MS;
    await one.ship();
    await eventually(async () => assert(Date.now() - (await one.mirror.status()).expiryMs < DAY_MS / 2));
    const states = await listOf(wholeStates(one.reader, assert.fail));
    return await Promise.all(states.map((state) => fixture.revisionsIn(one.reader, state)));
  };
  const purge = (revision: number) =>
    one.history.purge({ path: "a" as FilePath, revision, isRecursive: false, dryRun: false });
  for (const content of ["1", "2"]) await one.write("a", content);
  await one.ship();
  assert.deepEqual(await passDays(30), [["a@1=1", "a@2=2"]]);
  await purge(1);
  await one.ship();
  // The earlier state is 36 days old, but has counted until six days ago.
  assert.deepEqual(await passDays(6), [["a@2=2"], ["a@1=1", "a@2=2"]]);

  one.seen.before = (call) => (call.startsWith("remove manifests") ? Promise.reject(new Error("denied")) : undefined);
  assert.equal((await passDays(2)).length, 2);
  assert.match((await one.mirror.status()).expiryProblem ?? "", /denied/);
  one.seen.before = undefined;
  assert.deepEqual(await passDays(1), [["a@2=2"]]);
  assert.equal((await one.mirror.status()).expiryProblem, undefined);

  const secret = randomBytes(2000);
  for (const content of [secret, "4"]) await one.write("a", content);
  await one.ship();
  await purge(3);
  await one.ship();
  writeFileSync(`${fixture.directory}/packs/1.notes.txt`, "of a person");
  assert(fixture.bytes().includes(secret));
  assert.equal((await one.mirror.prune(NEVER)).states, 2);
  assert(!fixture.bytes().includes(secret) && fixture.bytes().includes("of a person"));
  assert.deepEqual(await fixture.newest(one), ["a@2=2", "a@4=4"]);
});

test("the pieces of the audit trail are joined, and outlast its removal from the volume", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member({ limits: { mirrorMs: 100, mirrorKeepMs: 0, auditKeepMs: DAY_MS } });
  await using chain = new ChainWriter(one.volume, one.incarnation.id, { auditKeepMs: 90 * DAY_MS, auditBytesMax: 1e9 });
  for (const days of [-40, -40, -0.5, -0.5, -0.5, 1]) {
    chain.append(CALL, Date.now() + Math.round(days * DAY_MS));
    await chain.flush();
    await one.ship();
  }
  const segments = stored(fixture.world.root, "audit/*/*").map((file) => readFileSync(file));
  rmSync(`${fixture.world.root}/.safefile/audit`, { recursive: true });
  await eventually(async () => {
    await one.ship();
    assert.equal(fixture.files("audit/*/*").length, 2);
  });
  const kept = (await listOf(one.reader.auditSegments())).map(({ bytes }) => bytes);
  assert.deepEqual(kept, segments.slice(1));
});

test("a prune without room for the pack that a purge has rewritten says what stays, and how to go on", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member();
  for (const content of ["1", "2"]) await one.write("a", content);
  await one.ship();
  await one.history.purge({ path: "a" as FilePath, revision: 1, isRecursive: false, dryRun: false });
  one.seen.before = (call) => (call.startsWith("put") ? Promise.reject(full()) : undefined);
  await assert.rejects(one.mirror.prune(NEVER), /no space.* stays, with all that was purged.* about 1 MiB.* mirrorUrl/);
  assert.deepEqual(await fixture.newest(one), ["a@1=1", "a@2=2"]);
});

test("a prune removes the packs with which failed rounds have filled the mirror", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member();
  await one.write("a", "1");
  await one.ship();
  const secret = randomBytes(2000);
  one.seen.before = (call) => (call.startsWith("put manifests") ? Promise.reject(full()) : undefined);
  for (const content of [secret, "3"]) await one.write("a", content);
  await assert.rejects(one.ship(), /no space/);
  await one.history.purge({ path: "a" as FilePath, revision: 2, isRecursive: false, dryRun: false });
  const isFull = (): boolean => fixture.bytes().includes(secret);
  one.seen.before = (call) => (call.startsWith("put") && isFull() ? Promise.reject(full()) : undefined);
  assert(isFull());
  await one.mirror.prune(NEVER);
  assert(!isFull());
  assert.deepEqual(await fixture.newest(one), ["a@1=1", "a@3=3"]);
});

for (const step of ["list manifests", "put manifests"])
  test(`another replica's round begins again if a prune of a full mirror takes its packs at "${step}"`, async (t) => {
    const fixture = await Fixture.start(t);
    const one = await fixture.member();
    const other = await fixture.member();
    await one.write("a", "1");
    await one.ship();
    for (const content of ["2", "3"]) await one.write("a", content);
    one.seen.before = (call) => (call.startsWith("put") ? Promise.reject(full()) : undefined);
    let hasSent = false;
    const prune = async (): Promise<void> => {
      other.seen.before = undefined;
      await one.history.purge({ path: "a" as FilePath, revision: 2, isRecursive: false, dryRun: false });
      await assert.rejects(one.mirror.prune(NEVER), /no space/);
    };
    other.seen.before = (call) => {
      hasSent ||= call.startsWith("put packs");
      return hasSent && call.startsWith(step) ? prune() : undefined;
    };
    await other.ship();
    assert.deepEqual(await fixture.newest(other), ["a@1=1", "a@3=3"]);
    if (step === "list manifests") assert.equal(fixture.files("manifests/*").length, 2, "no state lacks files");
  });

test("a prune removes the earlier states even if a full volume cannot make the next one", async (t) => {
  const fixture = await Fixture.start(t);
  const one = await fixture.member();
  for (const content of ["1", "2"]) {
    await one.write("a", content);
    await one.ship();
  }
  await one.write("a", "3");
  t.mock.method(one.history, "pack", () => Promise.reject(new VolumeFullError(undefined)));
  await assert.rejects(one.mirror.prune(NEVER), /volume is too full.* earlier states are gone/);
  assert.equal(fixture.files("manifests/*").length, 1);
  assert.deepEqual(await fixture.newest(one), ["a@1=1", "a@2=2"]);
});

test("an old pack that a repair has added again stays as long as a state lists it", async (t) => {
  const fixture = await Fixture.start(t);
  const { write, ship, reader, volumeId, incarnation, archive } = await fixture.member();
  await write("a", "1");
  await ship();
  const first = (await reader.newest())!;
  const store = await openStore(fixture.url);
  const sealer = { volumeId, keys: [], nextOperation: () => incarnation.nextOperation() };
  const put = async (later: number, writer: string, packs: typeof first.manifest.packs) => {
    const manifestName = `${first.epoch + later}.${writer}.${later}`;
    const name = nameState({ ...first, manifestName, timeMs: first.timeMs + later });
    const manifest = { ...first.manifest, generation: first.manifest.generation + later, packs };
    await store.put(name.key, sealed(sealer, name.key, [encodeState({ ...first, ...name, manifest })]), NEVER);
  };
  const afterRepair = "01ARZ3NDEKTSV4RRFFQ69G5FAV";
  await put(1, incarnation.id, []);
  await put(2, afterRepair, first.manifest.packs);
  await put(3, afterRepair, []);
  const expiry = new Expiry({ reader, store, sealer, archive } as unknown as MirrorDependencies);
  await expiry.removeStates(first.timeMs + 1, NEVER);
  assert.equal((await listOf(wholeStates(reader, assert.fail))).length, 3);
  assert.equal((await expiry.removeStates(first.timeMs + 3, NEVER)).files, first.manifest.packs.length);
});
