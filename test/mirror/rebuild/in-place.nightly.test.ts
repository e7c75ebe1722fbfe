import assert from "node:assert/strict";
import * as fs from "node:fs";
import test, { type TestContext } from "node:test";
import { RebuildReport } from "../../../services/mirror/rebuild/report.js";
import { Site } from "../../integrity/repair/site.js";
import { Cleanup } from "../../support/cleanup.js";
import { findingsOf, mirrored, Origin } from "./origin.js";

/** The mirror has two revisions of `a`, and lacks the third. */
async function stopped(t: TestContext) {
  const origin = await Origin.make(Cleanup.of(t));
  const { root, url } = origin;
  let early: string;
  {
    await using served = await origin.serve();
    await served.client.write("a", Buffer.from("1"));
    await mirrored(served.client);
    early = new Date().toISOString();
    await served.client.write("a", Buffer.from("2"));
    await served.client.snapshots.create("", "monday");
    await mirrored(served.client);
  }
  // A replica with a mirror would ship this change as it stops.
  await using served = await origin.serve(root, { mirrorUrl: undefined });
  await served.client.write("a", Buffer.from("3"), { requestId: "third" });
  const idOf = (): string => JSON.parse(fs.readFileSync(`${root}/.safefile/format`, "utf8")).volumeId;
  return {
    ...{ origin, root, early, idOf, id: idOf() },
    inPlace: (more = {}, Report = RebuildReport) =>
      origin.rebuild({ inPlace: true, ...more }, { directory: root }, Report),
    repair: () => new Site(root, "redis://127.0.0.1:1", { mirrorUrl: url }).repair(),
    remove: (...names: string[]): void => {
      for (const name of names) fs.rmSync(`${root}/.safefile/${name}`, { recursive: true });
    },
  };
}

test("a rebuild in place refuses a sound store, a served one, and another volume", async (t) => {
  const { origin, inPlace } = await stopped(t);
  await assert.rejects(inPlace(), /no older than the mirror's/);
  await assert.rejects(inPlace({ path: "a" }), /neither --snapshot nor --path/);
  const other = await origin.rebuild();
  await assert.rejects(origin.rebuild({ inPlace: true }, { directory: other.root }), /It holds the volume/);
  await using _served = await origin.serve();
  await assert.rejects(inPlace(), /Stop all replicas/);
});

test("I22: it goes on after an interruption, keeps live files, and names the lost change", async (t) => {
  const { origin, root, inPlace, remove, id, idOf } = await stopped(t);
  remove("format", "history");
  for (const last of ["fetch", "audit", "flush"]) {
    class Ending extends RebuildReport {
      override begin(...values: Parameters<RebuildReport["begin"]>) {
        if (values[0] === last) throw new Error("interrupted");
        return super.begin(...values);
      }
    }
    await assert.rejects(inPlace({}, Ending), /interrupted/);
    await assert.rejects(origin.serve(), /rebuild of the volume is under way/);
    await assert.rejects(origin.rebuild({}, { directory: root }), /with --in-place has begun/);
  }
  assert.match((await inPlace()).losses.join(), /^lost: revision 3 of "a" [^,]*$/);
  assert.equal(fs.readFileSync(`${root}/a`, "utf8"), "3");
  assert.equal(fs.globSync(`${root}/.safefile/found/*.store/journal`).length, 1);
  // Redis still names the old incarnation at the second start.
  for (const content of ["4", "5"]) {
    await using served = await origin.serve();
    await served.client.write("a", Buffer.from(content));
    await mirrored(served.client);
    assert.equal(idOf(), id);
  }
});

test("the mirror goes on behind an earlier state, and a lost change that is repeated is made anew", async (t) => {
  const { origin, root, early, inPlace } = await stopped(t);
  fs.rmSync(root, { recursive: true });
  await inPlace({ asOf: early });
  assert.equal(fs.readFileSync(`${root}/a`, "utf8"), "1");
  await using served = await origin.serve();
  for (const _ of [1, 2]) await served.client.write("a", Buffer.from("3"), { requestId: "third" });
  await assert.rejects(served.client.getRevision("a", 3));
  await served.client.pruneMirror();
  assert.deepEqual(await findingsOf(served.client), []);
  assert.equal(fs.readFileSync(`${(await origin.rebuild()).root}/a`, "utf8"), "3");
});

test("I21: a repair joins the mirror to the journals that are left, or points to the rebuild", async (t) => {
  const { origin, repair, remove, id, idOf } = await stopped(t);
  remove("format", "history", "mirror", "closed");
  assert.doesNotMatch(JSON.stringify((await repair()).losses), /revision \d|the proof/);
  {
    await using served = await origin.serve(origin.root, { incarnationDeadMs: 1_000 });
    for (const revision of [1, 2, 3]) await served.client.getRevision("a", revision);
    await mirrored(served.client);
    assert.equal(idOf(), id);
  }
  remove("format", "history");
  await assert.rejects(repair(), /deleted or overwritten.* --in-place/);
});

test("a restore to the time of the rebuild cures kept files at once, captured or not, also twice", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  const { root } = origin;
  const paths = ["captured/a", "written/a"];
  {
    await using served = await origin.serve();
    for (const path of paths) await served.client.write(path, Buffer.from("good"));
    await served.client.snapshots.create("captured", "monday");
    await mirrored(served.client);
  }
  for (const path of [...paths, "captured/note", "written/own"]) fs.writeFileSync(`${root}/${path}`, "other");
  fs.rmSync(`${root}/.safefile`, { recursive: true });
  const { rebuiltMs } = await origin.rebuild({ inPlace: true }, { directory: root });
  await using served = await origin.serve();
  for (const _ of [1, 2]) {
    await served.client.runRestore("", { asOf: new Date(rebuiltMs!), tree: true, deleteExtra: true });
    for (const path of paths) assert.equal(fs.readFileSync(`${root}/${path}`, "utf8"), "good", path);
    assert.deepEqual(fs.globSync("*/*", { cwd: root }).sort(), [...paths, "written/own"]);
  }
});
