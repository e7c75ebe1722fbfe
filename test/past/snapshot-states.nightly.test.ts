/** The bulk read of a snapshot, held against the lookup of single paths. */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import fc from "fast-check";
import { ChangeSearch } from "../../services/history/packs/change-search.js";
import { encodePackedChange } from "../../services/history/packs/entries.js";
import { StoredChange } from "../../services/history/packs/stored-change.js";
import { BATCH_PATHS_MAX, decoder } from "../../services/history/store/tree-reader.js";
import { collected } from "../../services/model/async/batches.js";
import type { OperationId } from "../../services/model/operation.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Snapshot } from "../../services/model/snapshot.js";
import { PastTree } from "../../services/past/past-tree.js";
import { HistoryDamagedError } from "../../services/storage/journal/packed.js";
import { capture, plant } from "../capture/engine/fixture.js";
import { pack, policy, prune, read } from "../history/kept.js";
import { snap, textIn } from "../history/snapshots/fixture.js";
import { sampleContent, sampleRecord } from "../storage/journal/sample.js";
import { type Core, World } from "../support/core.js";
import { FIRST_SEED } from "../support/seed.js";

const PATHS = ["t/a", "t/b", "t/d/c", "t/d.e"];
const ACTS = ["write", "write", "edit", "remove", "lose"] as const;

/** Each file of the snapshot with its content, or with the reason why that is not known. */
async function filesIn(core: Core, snapshot: Snapshot): Promise<Record<string, string>> {
  const past = new PastTree(core, { timeMs: snapshot.timeMs, askedMs: Date.now(), snapshot }, false);
  const files: Record<string, string> = {};
  for (const { path, held, revision } of await collected(
    past.within({ path: "", tree: true, include: [], exclude: [] }),
  ))
    if (held.is === "unknown") files[path] = held.why;
    else if (revision?.content) files[path] = await read(core, revision.content);
  return files;
}

test("each snapshot reads in bulk as its paths do alone, also after retention has rewritten the packs", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const acts = fc.sample(fc.tuple(fc.constantFrom(...ACTS), fc.constantFrom(...PATHS)), {
    seed: FIRST_SEED,
    numRuns: 37,
  });
  // The last act leaves a file. A capture follows it, so that the newest revisions are the files.
  acts.push(["write", PATHS[0]!]);
  const files: Record<string, string> = {};
  const states = new Map<Snapshot, Record<string, string>>();
  for (const [number, [act, path]] of acts.entries()) {
    if (act === "write" || act === "edit") files[path] = act.repeat(number + 1);
    if (act === "write") await core.write(path, files[path]!);
    if (act === "edit") plant(world.root, { [path]: files[path]! });
    if (act === "remove" && path in files) await core.remove(path);
    if (act === "lose") rmSync(`${world.root}/${path}`, { force: true });
    if (act === "remove" || act === "lose") delete files[path];
    if (number % 6 !== 1) continue;
    await capture(core);
    states.set(await snap(core, `s${number}`), { ...files });
  }
  const compare = async (): Promise<void> => {
    for (const [snapshot, then] of states) {
      assert.deepEqual(await filesIn(core, snapshot), then, snapshot.name);
      for (const path of PATHS) assert.equal(await textIn(core, snapshot, path), then[path]);
    }
  };
  await compare();
  await pack(core);
  const { content } = await core.revisions.find(Object.keys(files)[0] as FilePath, 0);
  await core.history.setPolicies(() => [policy({ last: 1 })]);
  await prune(core);
  await compare();
  assert.equal(await read(core, content), Object.values(files)[0], "a content outlasts the pack in which it was found");
});

test("I18: a tree of several batches needs no baton and no index, and damage costs only its path", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const files = Object.fromEntries(
    Array.from({ length: BATCH_PATHS_MAX + 9 }, (_, at) => [`t/${at % 7}/${at}`, String(at)]),
  );
  plant(world.root, files);
  await capture(core);
  const snapshot = await snap(core, "s");
  plant(world.root, { "t/0/0": "later", "t/new": "later" });
  await capture(core);
  const asked = [
    t.mock.method(core.revisions, "head"),
    t.mock.method(core.revisions, "headsOf"),
    t.mock.method(core.index, "paths"),
  ];
  assert.deepEqual(await filesIn(core, snapshot), files);
  for (const { mock } of asked) assert.equal(mock.callCount(), 0);

  const { packs } = core.archive;
  const find = packs.find.bind(packs);
  const search = ChangeSearch.prototype.in;
  t.mock.method(ChangeSearch.prototype, "in", function (this: ChangeSearch, ...given: Parameters<typeof search>) {
    return this.wanted.path === "t/1/1" ? undefined : search.apply(this, given);
  });
  packs.find = (...given) =>
    given[1] === "t/1/1" ? Promise.reject(new HistoryDamagedError("a block")) : find(...given);
  core.journals.emptyCaches();
  const { "t/1/1": lost, ...others } = await filesIn(core, snapshot);
  assert.match(String(lost), /^had a revision then that is (lost|damaged)/);
  delete files["t/1/1"];
  assert.deepEqual(others, files);
});

test("I14: a batch of records with large attributes ends early", async () => {
  const operation = `${"0".repeat(26)}.7` as OperationId;
  const sample = sampleRecord(operation, "request", 0);
  const content = { ...sampleContent(0), xattrs: { "user.large": new Uint8Array(60_000) } };
  const record = { ...sample, changes: [{ ...sample.changes[0]!, content }] };
  const pack = { name: "1", spans: { ["0".repeat(26)]: { first: 7, last: 7 } } } as never;
  const stored = new StoredChange(Buffer.from(encodePackedChange({ record, body: [], externalBody: [] })), pack);
  const decode = decoder();
  const count = Array.from({ length: BATCH_PATHS_MAX }, () => decode(stored)).filter((each) => each).length;
  assert(count > 0 && count < 32, `${count} records`);
});
