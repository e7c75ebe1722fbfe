import assert from "node:assert/strict";
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { Config } from "../../services/config/config.js";
import { server } from "../history/root/site.js";
import { Site, storeOf } from "../integrity/repair/site.js";
import { mirrored } from "../mirror/rebuild/origin.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { casesOf } from "../support/seed.js";
import { tempVolume } from "../support/volume.js";
import { Guarded } from "../system/guarded.js";
import { CONTENTS, LOG, SHARED_LOG } from "./contents.js";
import { assertExactTrees } from "./exact-trees.js";
import { answersOf } from "./records.js";
import { answersIn, assertMigrated, assertWhole, STORED, type Stored, storedAs, unpack } from "./stored.js";

async function open(t: TestContext, stored: Stored) {
  const cleanup = Cleanup.of(t);
  const top = await tempVolume(cleanup);
  const volume = unpack(stored, top);
  const { url } = await startRedis({ cleanup });
  const historyRoot = stored.beside === "history" ? `${top}/history` : undefined;
  const serve = (settings: Partial<Config> = {}, root = volume) =>
    new Site(root, url, { historyRoot, leaseMs: 1_000, ...settings }).serve();
  return { top, volume, serve };
}

test("a volume of 0.2.0 is not migrated under a rule with *, which that release took literally", async (t) => {
  const cleanup = Cleanup.of(t);
  const rule = 'permit (principal, action, resource in Safefile::Path::"a/*");';
  const guarded = await Guarded.prepare(cleanup, rule, { amy: [] });
  unpack(storedAs("2"), guarded.volume);
  await assert.rejects(guarded.start(), /policyFile: a rule has the name \*/);
  assert.equal(JSON.parse(readFileSync(`${guarded.volume}/.safefile/format`, "utf8")).version, 2);
});

async function rebuild(...words: string[]): Promise<void> {
  const { code, said } = await server("rebuild", ...words);
  // Older releases have not recorded the rights of all directories.
  assert.equal(code, /^closed: /m.test(said) ? 7 : 0, said);
}

const packsOf = (volume: string) =>
  [...storeOf(volume)].filter(([name]) => /^history\/packs\/\d+\.\w+\.\d+$/.test(name));

/** A journal has the other program's last line, and neither it nor an object has the older lines. So it is a delta. */
function assertExternalDelta(volume: string): void {
  const journals = Buffer.concat(globSync(`${volume}/.safefile/journal/*/*`).map((name) => readFileSync(name)));
  assert(journals.includes(SHARED_LOG.parts[3]!) && !journals.includes("an entry\n"));
  assert.deepEqual(globSync(`${volume}/.safefile/objects/*/*`), []);
}

/** The smaller volumes have each format and feature, so the others are opened only as the kind that wrote them. */
const kindsOf = (stored: Stored) =>
  /^\d/.test(stored.name) ? casesOf(["local", "network"] as const, 2, STORED.indexOf(stored)) : (["local"] as const);

for (const stored of STORED)
  for (const volumeKind of kindsOf(stored))
    test(`the stored volume ${stored.name} opens whole as a ${volumeKind} volume, and keeps its packs`, async (t) => {
      const { top, volume, serve } = await open(t, stored);
      if (stored.name === "3-external-deltas") assertExternalDelta(volume);
      if (stored.name === "4") assert.notDeepEqual(globSync(`${volume}/.safefile/history/contents/*/*`), []);
      const packs = packsOf(volume);
      await using served = await serve({ volumeKind });
      const kept = new Map(packsOf(volume));
      for (const [name, digest] of packs) assert.equal(kept.get(name), digest, name);
      await assertWhole(served.client, volume, stored, answersIn(top));
      if (stored.hasExactTrees) await assertExactTrees(served.client, volume, "restored");
      await exitsWith(0, ["audit", "verify"], served);
    });

for (const stored of STORED.filter(({ beside }) => beside === "mirror")) {
  test(`the stored mirror ${stored.name} rebuilds a whole volume`, async (t) => {
    const { top, serve } = await open(t, stored);
    const rebuilt = `${top}/rebuilt`;
    await rebuild(rebuilt, "--from", `file://${top}/mirror`);
    assertMigrated(rebuilt);
    await using served = await serve({}, rebuilt);
    await assertWhole(served.client, rebuilt, stored, { mirrored: answersIn(top).mirrored! });
    if (stored.hasExactTrees) await assertExactTrees(served.client, rebuilt, "restored");
  });

  if (["release-0.3.0", "release-0.8.0"].includes(stored.name))
    test(`the stored volume ${stored.name} goes on with its mirror`, async (t) => {
      const { top, serve } = await open(t, stored);
      const mirrorUrl = `file://${top}/mirror`;
      {
        await using served = await serve({ mirrorUrl });
        await served.client.write("new", "after the migration");
        await mirrored(served.client);
      }
      await rebuild(`${top}/rebuilt`, "--from", mirrorUrl);
      assert.equal(readFileSync(`${top}/rebuilt/new`, "utf8"), "after the migration");
      await using served = await serve({}, `${top}/rebuilt`);
      assert.deepEqual(await answersOf(served.client, "later"), answersIn(top).later);
    });
}

/** The last change of two files is only in a journal of the volume, which is lost. */
const BEFORE_JOURNAL: Stored = {
  ...storedAs("3-history-root"),
  contents: { ...CONTENTS, "team/notes.txt": CONTENTS["team/notes.txt"]!.slice(0, -1) },
  logs: [{ ...LOG, parts: LOG.parts.slice(0, -1) }],
};

for (const stored of [BEFORE_JOURNAL, storedAs("release-0.7.0-history-root")])
  test(`the stored history root ${stored.name} rebuilds a whole volume`, async (t) => {
    const { top, volume, serve } = await open(t, stored);
    rmSync(volume, { recursive: true });
    mkdirSync(volume);
    await rebuild(volume, "--history", `${top}/history`, "--in-place");
    assertMigrated(volume);
    await using served = await serve();
    await assertWhole(served.client, volume, stored, answersIn(top));
    await assertExactTrees(served.client, volume, "restored");
  });

for (const name of ["1", "1-half-upgraded", "1-upgraded"])
  test(`the stored volume ${name} had no policy, so it keeps every revision`, async (t) => {
    const { volume, serve } = await open(t, storedAs(name));
    await using served = await serve();
    assert.deepEqual(await served.client.getRetention(), []);
    await served.client.applyRetention();
    await assertWhole(served.client, volume, storedAs(name));
  });

for (const name of ["1", "2"])
  test(`the migration packs the stored volume ${name} with the replica's key`, async (t) => {
    const { volume, serve } = await open(t, storedAs(name));
    const packKeyFile = `${await tempVolume(Cleanup.of(t))}/key`;
    writeFileSync(packKeyFile, `${"5a".repeat(32)}\n`, { mode: 0o600 });
    await (await serve({ packKeyFile }))[Symbol.asyncDispose]();
    await assert.rejects(serve(), /packKeyFile|key/);
    await using served = await serve({ packKeyFile });
    await assertWhole(served.client, volume, storedAs(name));
  });
