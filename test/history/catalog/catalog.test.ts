/** The catalog against a list of its records, with tables so small that each change splits or joins some. */

import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { ulid } from "ulid";
import type { SnapshotCatalog } from "../../../services/history/catalog/catalog.js";
import { catalogFrom } from "../../../services/history/catalog/edit.js";
import { CatalogDamagedError } from "../../../services/history/catalog/entries.js";
import { salvagedCatalog } from "../../../services/history/catalog/salvage.js";
import { copiesOfTable } from "../../../services/history/catalog/table-format.js";
import { withoutLaterStates, withRecords } from "../../../services/history/manifest/catalog-changes.js";
import { EMPTY } from "../../../services/history/manifest/manifest.js";
import { Manifests } from "../../../services/history/manifest/manifests.js";
import { withCapture, withState } from "../../../services/history/snapshots/captured-states.js";
import { type CapturedTree, capturedUntil } from "../../../services/model/captured-state.js";
import { type IncarnationId, operationId } from "../../../services/model/operation.js";
import { isWithin } from "../../../services/model/paths/path.js";
import type { Snapshot } from "../../../services/model/snapshot.js";
import { openFormat } from "../../../services/storage/protocol/format.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { randomFrom } from "../../storage/protocol/scheduler.js";
import { Cleanup } from "../../support/cleanup.js";
import { seeds } from "../../support/seed.js";
import { tempVolume } from "../../support/volume.js";
import { allSnapshots, setSnapshots, snapshotOf, stateAt } from "./fixture.js";

const SIZES = { recentBytesMax: 1_500, tableBytesMax: 4_000 };
/** Some sort between a tree and the trees below it, or need escapes. */
const TREES = ["", "a", "a/b", "a/b/c", "a.b", "a b", "a\u0001", "a0", 'é\t"x\n', "\u{1f600}/y", "z"];
const EXCLUDES = [[], [], ["*.o"], ["tmp", "x".repeat(5_000)]];
const IDENTITIES = ["", "amy", "amy2"];

async function open(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = await PosixVolume.open(root, "local", assert.ifError);
  cleanup.defer(() => volume.close());
  await openFormat(volume);
  const replica = (): Manifests => {
    const incarnation = ulid() as IncarnationId;
    let sequence = 0;
    return new Manifests(volume, () => operationId(incarnation, ++sequence), undefined, SIZES);
  };
  await replica().create({ ...EMPTY, heads: [] });
  return { control: `${root}/.safefile`, replica };
}

const texts = (records: Iterable<object>): string[] =>
  Array.from(records, (each) => JSON.stringify(each, (_, value) => (isRecord(value) ? sortedFields(value) : value)));
const isRecord = (value: unknown): value is object => value?.constructor === Object;
const sortedFields = (value: object) => Object.fromEntries(Object.entries(value).sort());
const assertSame = (found: Iterable<object>, wanted: Iterable<object>) => assert.deepEqual(texts(found), texts(wanted));
const assertSameSet = (found: Iterable<object>, wanted: Iterable<object>) =>
  assert.deepEqual(texts(found).sort(), texts(wanted).sort());

async function assertAnswers(catalog: SnapshotCatalog, all: readonly Snapshot[], trees: readonly CapturedTree[]) {
  const middle = all[all.length >> 1];
  assertSame(await Array.fromAsync(catalog.snapshotsAfter(Number.POSITIVE_INFINITY, true)), all.toReversed());
  if (middle) {
    const later = all.filter(({ id }) => id > middle.id);
    assertSame(await Array.fromAsync(catalog.snapshotsAfter(middle.id)), later);
    assertSame([(await catalog.named(middle.name))!], [middle]);
  }
  for (const tree of [...TREES, "a/b/file"]) {
    const isAbove = ({ path }: { path: string }): boolean => isWithin(tree, path);
    const isAround = (each: { path: string }): boolean => isAbove(each) || isWithin(each.path, tree);
    assertSame(await catalog.snapshotsAbove(tree), all.filter(isAbove));
    assertSameSet(await Array.fromAsync(catalog.snapshotsAround(tree)), all.filter(isAround));
    assertSameSet(await catalog.capturesAbove(tree), trees.filter(isAbove));
    assertSameSet(await Array.fromAsync(catalog.capturesAround(tree)), trees.filter(isAround));
  }
  const hasExpired = ({ expireMs }: Snapshot): boolean => expireMs !== undefined && expireMs <= 5;
  assertSame(await catalog.expiredAt(5), all.filter(hasExpired));
  assertSame(
    await catalog.goodStates(),
    all.filter(({ role }) => role?.is === "good state"),
  );
  // The counters that were kept step by step are those of a catalog that is made at once.
  const fresh = catalogFrom(all, trees);
  const { totals, digest } = catalog.state;
  assert.deepEqual([{ ...totals, removals: 0 }, digest], [fresh.totals, fresh.digest]);
  for (const identity of IDENTITIES) {
    const own = all.filter((each) => each.identity === identity);
    const { owned, ownedBytes } = catalogFrom(own, []).totals;
    assert.deepEqual(await catalog.ownedBy(identity), { count: owned, sizeBytes: ownedBytes });
  }
}

for (const seed of seeds(2))
  test(`two replicas change the catalog at random, and each question gets the records (seed ${seed})`, async (t) => {
    const { control, replica } = await open(t);
    const replicas = [replica(), replica()];
    const random = randomFrom(seed);
    const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
    let [all, trees]: [Snapshot[], CapturedTree[]] = [[], []];
    let [id, tablesMax] = [0, 0];
    const more = (): Partial<Snapshot> => ({
      ...{ exclude: pick(EXCLUDES), identity: pick(IDENTITIES), expireMs: pick([undefined, 4, 5, 6]) },
      role: pick([undefined, undefined, { is: "good state", incident: "i" } as const]),
    });
    for (let step = 0; step < 60; step++) {
      const manifests = pick(replicas);
      const isShrinking = step >= 40;
      const before = all.filter(() => random() < (step === 59 ? 1 : isShrinking ? 0.25 : 0.02));
      const added = isShrinking ? [] : [1, 2, 3].map(() => snapshotOf(++id, pick(TREES), more()));
      const after = [...before.flatMap((each) => (step % 3 === 0 ? { ...each, ...more() } : [])), ...added];
      const scope = { path: pick(TREES), exclude: pick(EXCLUDES) };
      const earlier = (await manifests.current()).manifest;
      await manifests.update(async (now) => {
        const next = await withRecords(manifests, now, { snapshots: { before, after } });
        return await withCapture(manifests, next, scope, stateAt(step), false);
      });
      all = [...all.filter((each) => !before.includes(each)), ...after].sort((left, right) => left.id - right.id);
      const own = trees.find(({ path, exclude }) => path === scope.path && `${exclude}` === `${scope.exclude}`);
      trees = [
        ...trees.filter((each) => each !== own),
        withState(own ?? { ...scope, states: [] }, stateAt(step), false),
      ];

      const { manifest } = await manifests.current();
      const listed = manifest.catalog.tables.flatMap(copiesOfTable).map((name) => name.split("/").at(-1));
      if (listed.length > 0) assert.deepEqual(readdirSync(`${control}/history/catalog`).sort(), listed.sort());
      tablesMax = Math.max(tablesMax, manifest.catalog.tables.length);
      if (step % 6 !== 5) continue;
      await assertAnswers(await replica().catalog(), all, trees);
      // As the mirror does, for the captures that have ended since it began.
      const changed = manifests.catalogOf(manifest).capturesSince(earlier.catalog);
      const shipped = manifests.catalogOf(await withoutLaterStates(manifests, manifest, changed, step - 1));
      assertSameSet(await Array.fromAsync(shipped.capturesAround("")), capturedUntil(trees, step - 1));
    }
    assert.ok(tablesMax > 15, `${tablesMax} tables`);
    assert.equal(all.length, 0);
  });

const many = (count: number): Snapshot[] =>
  Array.from({ length: count }, (_, at) => snapshotOf(at + 1, `w/${at % 40}`));

test("a reader whose tables are replaced still finds each record that has stayed", async (t) => {
  const { replica } = await open(t);
  const [writer, reader] = [replica(), replica()];
  const all = many(200);
  await setSnapshots(writer, all);
  const stale = await reader.catalog();
  const before = all.filter(({ id }) => id % 2 === 0);
  await writer.update((now) => withRecords(writer, now, { snapshots: { before } }));
  const found = await Array.fromAsync(stale.snapshotsWithin("w"), ({ id }) => id);
  assert.deepEqual(
    found.filter((id) => id % 2 === 1).sort((left, right) => left - right),
    all.flatMap(({ id }) => (id % 2 === 1 ? id : [])),
  );
});

test("a table is read from either copy. Without both it is an error, and the other tables have its snapshots", async (t) => {
  const { control, replica } = await open(t);
  const all = many(200);
  await setSnapshots(replica(), all);
  const { catalog } = (await replica().current()).manifest;
  const table = catalog.tables.find(({ from }) => from.startsWith("tw/2"))!;
  const [first, second] = copiesOfTable(table);
  const whole = async () => await Array.fromAsync((await replica().catalog()).snapshotsWithin(""));
  rmSync(`${control}/${first}`);
  assertSameSet(await whole(), all);
  rmSync(`${control}/${second}`);
  await assert.rejects(whole(), CatalogDamagedError);

  // Other changes go on, also those whose entries belong into that table.
  const manifests = replica();
  const after = Array.from({ length: 20 }, (_, at) => snapshotOf(201 + at, table.from.slice(1).split("\0")[0]!));
  await manifests.update((now) => withRecords(manifests, now, { snapshots: { after } }));
  const salvaged = await salvagedCatalog(manifests.known.manifest.catalog, manifests.tables);
  assert.deepEqual(salvaged.losses, []);
  await manifests.update((now) => ({ ...now, catalog: salvaged.catalog }));
  assertSameSet(await whole(), [...all, ...after]);
  assertSame(await allSnapshots(replica()), [...all, ...after]);
});
