/** The one pass by which restores, exports, listings and diffs find their paths. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { open } from "node:fs/promises";
import { test } from "node:test";
import { type FilePath, parentOf } from "../../services/model/paths/path.js";
import { PastListing } from "../../services/past/past-listing.js";
import { PastTree } from "../../services/past/past-tree.js";
import { readerWalk } from "../../services/past/reader-walk.js";
import { isEntry } from "../../services/past/state.js";
import { setXattr } from "../../services/volume/native.js";
import { plant } from "../capture/engine/fixture.js";
import { ioError, toWrite, World } from "../support/core.js";
import { ownerToGive } from "../support/rights.js";
import { diffOf, pastOf, READER, snapshotOf, TREE, timeOf } from "./passes.js";

const filesOf = (paths: readonly string[]) => Object.fromEntries(paths.map((path) => [path, "good"]));

test("only an untouched file is answered without its record, and that answer is the record's", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const names = ["bytes", "linked", "mode", "owner", "same", "time", "xattr"];
  const at = (name: string): string => `${world.root}/t/${name}`;
  plant(world.root, filesOf(names.map((name) => `t/${name}`)));
  fs.utimesSync(at("bytes"), 1_000, 1_000);
  const points = [await snapshotOf(world, core, "one"), await timeOf(core)];
  fs.writeFileSync(at("bytes"), "evil");
  for (const name of ["bytes", "time"]) fs.utimesSync(at(name), 1_000, 1_000);
  fs.linkSync(at("linked"), `${world.root}/outside`);
  fs.chmodSync(at("mode"), 0o700);
  const { uid, gid } = ownerToGive(1234, 1234);
  fs.chownSync(at("owner"), uid, gid);
  await using file = await open(at("xattr"));
  await setXattr(file.fd, "user.new", Buffer.from("x"));
  const attributes = ["mode", ...(process.geteuid!() === 0 ? ["owner"] : []), "xattr"];
  const differences = ["MODIFIED t/bytes", ...attributes.map((name) => `ATTRIBUTES t/${name}`)];
  for (const isCaptured of [false, true]) {
    if (isCaptured) await snapshotOf(world, core, "two");
    for (const point of points) {
      const [, ...files] = await pastOf(core, point, true);
      const paths = names.map((name) => `t/${name}` as FilePath);
      const alone = await new PastTree(core, point, true).of(paths);
      const [found, wanted] = [files, alone].map((each) =>
        each.map(({ held, live }) => ({ held, revision: live?.revision, etag: live?.etag, id: live?.hardLinkId })),
      );
      assert.deepEqual(found, wanted);
      // Without root the owner has stayed, which the second capture finds out.
      const unread = files.filter(({ path, revision }) => !revision && path !== "t/owner").map(({ path }) => path);
      assert.deepEqual(unread, ["t/same"]);
      assert.deepEqual(await diffOf(core, point, undefined), differences);
    }
  }
});

test("live, packed, indexed and uncaptured paths come once each, in the order of listings", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const many = Array.from({ length: 300 }, (_, at) => `t/m/${100 + at}`);
  plant(world.root, filesOf(["t/a/x", "t/a.txt", "t/😀", ...many.filter((_, at) => at % 3 > 0)]));
  const point = await snapshotOf(world, core, "one");
  for (const start of [0, 3])
    await core.changeAll(many.flatMap((path, at) => (at % 6 === start ? toWrite(path, "x") : [])));
  fs.rmSync(`${world.root}/t`, { recursive: true });
  plant(world.root, filesOf(["t/a b", "t/\uff21"]));
  const snapshot = { ...point.snapshot!, uncaptured: ["t/a.old", "t/a/y", "t/a b"], leftOut: 3 };
  const paths = ["t", "t/a", "t/a/x", "t/a/y", "t/a b", "t/a.old", "t/a.txt", "t/m", ...many, "t/\uff21", "t/😀"];
  for (const isInPlace of [false, true]) {
    const found = await pastOf(core, { ...point, snapshot }, isInPlace);
    assert.deepEqual(
      found.map(({ path }) => path),
      paths,
    );
  }
});

test("a copy has a file without a history that the service deletes during the walk", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  plant(world.root, filesOf(["t/a/x", "t/b/x", "t/b/y"]));
  const point = await timeOf(core);
  const runsBelow = core.listing.runsBelow.bind(core.listing);
  core.listing.runsBelow = async function* (...given) {
    if (given[0] === "t/b") await core.remove("t/b/x");
    yield* runsBelow(...given);
  };
  assert.equal((await pastOf(core, point, false)).find(({ path }) => path === "t/b/x")?.held.is, "content");
});

for (const gone of [["t/b/x"], ["t/b/x", "t/b/y"], ["t/c/d/x"]])
  test(`a listing and a diff have ${gone.join(" and ")}, which the service deletes during the walk`, async (t) => {
    const world = await World.start(t);
    const core = await world.core();
    const files = ["t/a/x", "t/b/x", "t/b/y", "t/c/d/x"];
    const runsBelow = core.listing.runsBelow.bind(core.listing);
    const racing = async () => {
      plant(world.root, filesOf(files));
      const due = [...gone];
      core.listing.runsBelow = async function* (...given) {
        if (given[0] === parentOf(gone[0] as FilePath)) for (const path of due.splice(0)) await core.remove(path);
        yield* runsBelow(...given);
      };
      return await timeOf(core);
    };
    const point = await racing();
    const listing = new PastListing(core, readerWalk(core, TREE, [point], READER), point, READER, Infinity);
    const states = (await Array.fromAsync(listing.steps())).flat().flatMap((step) => step.states);
    assert.deepEqual(
      states.flatMap((state) => (isEntry(state) && state.file.type === "file" ? state.path : [])),
      files,
    );
    const differences = await diffOf(core, await racing(), undefined);
    for (const path of gone) assert(differences.includes(`DELETED ${path}`), String(differences));
  });

test("a directory whose listing fails is reported, and hides neither its known files nor its neighbours", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  plant(world.root, filesOf(["t/a/again", "t/a/x"]));
  await snapshotOf(world, core, "one");
  fs.rmSync(`${world.root}/t/a/again`);
  const point = await snapshotOf(world, core, "two");
  plant(world.root, filesOf(["t/a/again", "t/b/new"]));
  const runsBelow = core.listing.runsBelow.bind(core.listing);
  core.listing.runsBelow = async function* (...given) {
    if (given[0] === "t/a") throw ioError("EIO");
    yield* runsBelow(...given);
  };
  const lines = (await pastOf(core, point, true)).map(({ path, held, live }) => `${path} ${held.is} ${live?.type}`);
  assert.deepEqual(lines.slice(2), [
    "t/a unknown undefined",
    "t/a/again nothing file",
    "t/a/x content file",
    "t/b nothing directory",
    "t/b/new nothing file",
  ]);
});
