import assert from "node:assert/strict";
import { createCipheriv, hash } from "node:crypto";
import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { parseKeys } from "../../services/history/packs/keys.js";
import { MirrorStoreError } from "../../services/mirror/stores/store.js";
import { findingsOf, flip, revisionOf, stored } from "../integrity/verify/store.js";
import { toWrite } from "../support/core.js";
import { FIRST_SEED } from "../support/seed.js";
import { Fixture, type Member, NEVER } from "./fixture.js";

const COUNT = Number(process.env.SAFEFILE_TEST_MIRROR_DAMAGES ?? 24);

function drawing(seed: number) {
  const stream = createCipheriv("aes-256-ctr", hash("sha256", `${seed}`, "buffer"), Buffer.alloc(16));
  const bytes = (count: number): Buffer => stream.update(Buffer.alloc(count));
  return { bytes, below: (limit: number): number => bytes(4).readUInt32LE() % limit };
}
type Draw = ReturnType<typeof drawing>;

/** `other` is the content of another pack. */
const DAMAGES: Readonly<Record<string, (file: string, bytes: Buffer, draw: Draw, other: Buffer) => unknown>> = {
  "a bit": (file, { length }, { below }) => flip(file, below(length)),
  "a bit near the end": (file, { length }, { below }) => flip(file, -1 - below(Math.min(length, 1500))),
  "a bit in the header": (file, _bytes, { below }) => flip(file, below(64)),
  "a sector of noise": (file, bytes, draw) => {
    const copy = Buffer.from(bytes);
    draw.bytes(4096).copy(copy, draw.below(bytes.length - 8));
    writeFileSync(file, copy);
  },
  "all zeros": (file, { length }) => writeFileSync(file, Buffer.alloc(length)),
  "cut off": (file, { length }, { below }) => truncateSync(file, below(length)),
  deleted: (file) => rmSync(file),
  "another pack": (file, _bytes, _draw, other) => writeFileSync(file, other),
};

/** Four packs, of which the later ones have deltas against the earlier ones. No live file has an older content. */
async function filled(t: TestContext, draw: Draw, isEncrypted: boolean) {
  const scene = await Fixture.start(t);
  const one = await scene.member(isEncrypted ? { packKeys: parseKeys("ef".repeat(32)) } : {});
  await one.history.setPolicies(() => []);
  const contents = new Map<string, Buffer[]>([
    ["small", []],
    ["large", []],
    ["log", []],
  ]);
  for (let round = 0; round < 4; round++) {
    for (const [path, all] of contents) {
      const bytes = draw.bytes(path === "small" ? 300 : 70_000);
      const last = all.at(-1);
      const write = toWrite(path, bytes);
      const isAppend = path === "log" && last && round < 3;
      await one.changeAll([isAppend ? { ...write, kind: "APPEND", source: { from: "append", bytes } } : write]);
      all.push(isAppend ? Buffer.concat([last, bytes]) : bytes);
    }
    await one.ship();
  }
  const assertAllThere = async (member: Member, what = ""): Promise<void> => {
    member.history.packs.emptyCaches();
    for (const [path, all] of contents)
      for (const [at, bytes] of all.entries())
        assert((await revisionOf(member, path, at + 1)).equals(bytes), `${path} ${at + 1} ${what}`);
  };
  const packs = one.history.manifests.known.manifest.packs.map(
    ({ name }) => stored(scene.world.root, `history/packs/${name}`)[0]!,
  );
  assert(one.history.manifests.known.manifest.packs.some(({ hasLoans }) => hasLoans));
  return { scene, one, packs, assertAllThere };
}

for (const isEncrypted of [false, true])
  test(`verification repairs random damages to ${isEncrypted ? "encrypted" : "plain"} packs from the mirror`, async (t) => {
    const draw = drawing(2 * FIRST_SEED + Number(isEncrypted));
    const { one, packs, assertAllThere } = await filled(t, draw, isEncrypted);
    const sound = packs.map((file) => readFileSync(file));
    const kinds = Object.entries(DAMAGES);
    for (let count = 0; count < COUNT / 2; count++) {
      const [kind, damage] = kinds[count % kinds.length]!;
      const hit = new Set([draw.below(packs.length), ...(draw.below(3) === 0 ? [draw.below(packs.length)] : [])]);
      for (const at of hit) damage(packs[at]!, sound[at]!, draw, sound.at(at - 1)!);
      const what = `seed ${FIRST_SEED}, damage ${count}: ${kind} in the packs ${[...hit]}`;
      const findings = await findingsOf(one, { recordBytesMax: 1 << 20 });
      assert.deepEqual(
        findings.map(({ repaired, message }) => repaired || message),
        [...hit].map(() => true),
        what,
      );
      for (const [at, file] of packs.entries()) assert(readFileSync(file).equals(sound[at]!), what);
      await assertAllThere(one, what);
    }
  });

test("a read and a merge have a damaged pack fetched, and nothing is given up while the mirror is away", async (t) => {
  const { scene, one, packs, assertAllThere } = await filled(t, drawing(FIRST_SEED), false);
  const [first, second] = packs as [string, string];
  flip(first, 30_000);
  flip(first, 100_000);
  await assert.rejects(assertAllThere(one), /damaged/);
  await one.mirror.selfRepair.repairSuspects(NEVER);
  assert.equal(one.seen.fetched.length, 1);
  await assertAllThere(one);

  flip(second, 30_000);
  const damaged = readFileSync(second);
  assert.notDeepEqual(await findingsOf(one, { dryRun: true, recordBytesMax: 1 << 20 }), []);
  one.seen.before = () => Promise.reject(new MirrorStoreError(scene.url, "read", "no route"));
  const findings = await findingsOf(one, { recordBytesMax: 1 << 20 });
  assert.match(findings[0]?.message ?? "", /is damaged at byte .* no route\. Verify again/);
  one.history.packs.emptyCaches();
  await one.history.compact({ mergeAll: true });
  assert(readFileSync(second).equals(damaged));
  assert.deepEqual(one.history.manifests.known.manifest.keptForRepair, []);
  one.seen.before = undefined;
  await one.history.compact({ mergeAll: true });
  assert.equal(one.history.manifests.known.manifest.packs.length, 1);
  await assertAllThere(one);
});

test("a damaged copy in the mirror replaces nothing", async (t) => {
  const { scene, one, packs } = await filled(t, drawing(FIRST_SEED), false);
  const name = packs[0]!.split("/").at(-1)!;
  flip(packs[0]!, 30_000);
  flip(scene.files(`packs/${name}`)[0]!, 100_000);
  const damaged = readFileSync(packs[0]!);
  assert.deepEqual(await one.mirror.selfRepair.fetch(name), { result: "absent" });
  assert(readFileSync(packs[0]!).equals(damaged));
  assert.deepEqual(stored(scene.world.root, "fenced/*.fetched"), []);
});
