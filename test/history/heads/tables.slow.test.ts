/** Head tables on a real directory, against a Map. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { ulid } from "ulid";
import { byKey, headKeyOf, isForgotten, toRow } from "../../../services/history/heads/entry.js";
import { HeadTables } from "../../../services/history/heads/head-tables.js";
import { mergeSorted } from "../../../services/history/heads/merged.js";
import { type Rows, writeTable } from "../../../services/history/heads/table-writer.js";
import { EMPTY, type ListedTable } from "../../../services/history/manifest/manifest.js";
import { Manifests } from "../../../services/history/manifest/manifests.js";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { Packs } from "../../../services/history/packs/packs.js";
import { Throttle } from "../../../services/history/packs/throttle.js";
import { rowsOf } from "../../../services/history/writers/new-table.js";
import { tablesToMerge } from "../../../services/history/writers/table-merges.js";
import { type IncarnationId, operationId } from "../../../services/model/operation.js";
import { type FilePath, isWithin } from "../../../services/model/paths/path.js";
import { type HeadEntry, NEVER_MS } from "../../../services/storage/journal/packed.js";
import { randomFrom } from "../../storage/protocol/scheduler.js";
import { tampered } from "../../support/core.js";
import { seeds } from "../../support/seed.js";
import { listOf, noise, packFixture } from "../packs/fixture.js";

const SEEDS = Number(process.env.SAFEFILE_TEST_HEADS_SEEDS ?? 2);
const incarnation = ulid() as IncarnationId;
let sequence = 0;
const nextOperation = () => operationId(incarnation, ++sequence);

const entry = (path: string, revision: number, type: HeadEntry["type"] = "file"): HeadEntry => ({
  ...{ path: path as FilePath, revision, type, operation: nextOperation(), sizeBytes: 2 ** 40 + revision },
  sha256: new Uint8Array(noise(path, type === "file" ? 32 : 0)),
  ...{ inode: 2n ** 64n - 1n, mtimeNs: -(2n ** 70n) - 1n, ctimeNs: 1_700_000_000_123_456_789n },
  ...{ timeMs: 1_700_000_000_000, firstTimeMs: revision, dueMs: revision % 2 ? NEVER_MS : revision },
});

async function start(t: TestContext) {
  const { volume: real, directory } = await packFixture(t);
  const counts = { opens: 0 };
  const volume = tampered(real, {
    openRead: (inner, name) => {
      counts.opens += 1;
      return inner.openRead(name);
    },
    readPiece: (inner, ...piece) => {
      counts.opens += 1;
      return inner.readPiece(...piece);
    },
  });
  const packs = new Packs(volume, { keys: parseKeys("ab".repeat(32)) });
  const write = (rows: Rows) => {
    const operation = nextOperation();
    const options = { name: `1.${operation}.heads`, volumeId: incarnation, operation, throttle: new Throttle(0) };
    return writeTable(packs, options, rows);
  };
  return { directory, counts, write, tables: new HeadTables(new Manifests(volume, nextOperation), packs) };
}

// "-" and "." sort before "/", and "0" right after it. UTF-16 would put the last two in the other order.
const NAMES = ["a", "a-", "a.b", "a0", "b", "é", "\uff5e", "😀", "n".repeat(250)];

for (const seed of seeds(SEEDS))
  test(`H13: lookups and iterations agree with a Map, through merges (seed ${seed})`, async (t) => {
    const { write, tables } = await start(t);
    const random = randomFrom(seed);
    const below = (count: number) => Math.floor(random() * count);
    const anyPath = () => Array.from({ length: 1 + below(4) }, () => NAMES[below(NAMES.length)]).join("/") as FilePath;
    const model = new Map<string, HeadEntry>();
    let heads: ListedTable[] = [];
    for (let round = 1; round <= 12; round++) {
      const types = ["file", "file", "directory", "nothing", "link", "forgotten"] as const;
      const added = Array.from({ length: 1 + below(400) }, () => entry(anyPath(), round, types[below(types.length)]));
      const unique = new Map(added.map((each) => [each.path, each]));
      for (const [path, each] of unique) each.type === "forgotten" ? model.delete(path) : model.set(path, each);
      heads.push(await write(rowsOf(unique.values())));
      const sources = tablesToMerge(heads);
      if (sources.length > 0) {
        const rows = (await listOf(mergeSorted(sources.map((source) => tables.reader.scan(source))))).flat();
        heads = heads.slice(0, -sources.length);
        heads.push(await write([heads.length > 0 ? rows : rows.filter((row) => !isForgotten(row))]));
      }
      const manifest = { ...EMPTY, heads };
      const asked = Array.from({ length: 100 }, anyPath);
      for (const path of asked) assert.deepEqual(await tables.find(manifest, path), model.get(path));
      assert.deepEqual(
        await tables.findAll(manifest, asked),
        asked.map((path) => model.get(path)),
      );
      const order = (left: string, right: string) => Buffer.compare(Buffer.from(left), Buffer.from(right));
      const top = NAMES[below(NAMES.length)]!;
      for (const [tree, after] of [
        ["", round % 4 ? anyPath() : ""],
        [top, ""],
        [top, top],
        [top, `${top}/${anyPath()}`],
        [anyPath(), anyPath()],
      ] as const) {
        const paths = [...model.keys()].filter((path) => isWithin(path, tree) && order(path, after) > 0).sort(order);
        assert.deepEqual(
          await listOf(tables.within(manifest, tree, after)),
          paths.map((path) => model.get(path)),
        );
      }
    }
  });

test("a lookup in a large table reads one leaf, or none for an absent path, and no path is readable", async (t) => {
  const { write, tables, counts, directory } = await start(t);
  const pathOf = (at: number) => `secret/${at % 97}/${at}` as FilePath;
  const { value } = toRow(entry("any", 1));
  const rows = Array.from({ length: 20_000 }, (_, at) => ({ key: headKeyOf(pathOf(at)), value })).sort(byKey);
  const manifest = { ...EMPTY, heads: [await write([rows])] };
  const scanned = (await listOf(tables.reader.scan(manifest.heads[0]!))).flat();
  assert.equal(scanned.map(({ key }) => key).join(), rows.map(({ key }) => key).join());
  counts.opens = 0;
  for (let at = 0; at < 1000; at++) assert.equal(await tables.find(manifest, `${pathOf(at)}x` as FilePath), undefined);
  assert(counts.opens < 20, `${counts.opens} reads`);
  counts.opens = 0;
  for (let at = 0; at < 20_000; at += 200) assert.equal((await tables.find(manifest, pathOf(at)))?.path, pathOf(at));
  assert(counts.opens <= 100, `${counts.opens} reads`);
  for (const name of readdirSync(directory)) assert(!readFileSync(`${directory}/${name}`).includes("secret"));
});

test("merges keep the number of tables logarithmic, and copy an entry a logarithmic number of times", () => {
  let tables: ListedTable[] = [];
  let copied = 0;
  const table = (entries: number) => ({ name: "", sizeBytes: 0, sha256: new Uint8Array(), entries, dueMs: 0 });
  for (let added = 1; added <= 10_000; added++) {
    tables.push(table(100));
    const sources = tablesToMerge(tables);
    const entries = sources.reduce((sum, each) => sum + each.entries, 0);
    if (entries > 0) tables = [...tables.slice(0, -sources.length), table(entries)];
    copied += entries;
    assert(tables.length <= Math.log2(added) + 4);
  }
  assert(copied < 12 * 1_000_000);
});
