import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { ulid } from "ulid";
import { capture, headOf, plant, settle } from "../capture/engine/fixture.js";
import { type Tamper, World } from "../support/core.js";

const formatOf = (root: string): string => fs.readFileSync(path.join(root, ".safefile/format"), "utf8");

/** Registers a replica as version 0.3.0 does. */
function addOlder(root: string): string {
  const directory = path.join(root, ".safefile/incarnations");
  const { features: _, ...identity } = JSON.parse(
    fs.readFileSync(`${directory}/${fs.readdirSync(directory)[0]}`, "utf8"),
  );
  const file = `${directory}/${ulid()}`;
  fs.writeFileSync(file, JSON.stringify(identity));
  return file;
}

for (const volumeKind of ["local", "network"] as const)
  test(`a new ${volumeKind} volume has all features from its start, and keeps its format`, async (t) => {
    const world = await World.start(t);
    const core = await world.core({ isUnwrapped: true, config: { volumeKind } });
    const first = formatOf(world.root);
    assert.match(first, /exact-trees.*path-order.*lean-commits/);
    await core.write("d/a", "1");
    for (const feature of ["exactTrees", "pathOrder", "leanCommits", "externalDeltas"] as const)
      assert(core.archive.allows(feature), feature);
    await capture(core, "d");
    await core.history.compact();
    assert.equal(core.archive.manifests.known.manifest.packs[0]?.isInPathOrder, true);
    assert.equal(formatOf(world.root), first);
  });

test("beside version 0.3.0 a capture stores what that did, and the next one after it adds the rest", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true, features: [] });
  await core.write("written", "needs no feature");
  const older = addOlder(world.root);
  await assert.rejects(
    core.history.requireExactTrees("This test"),
    /This test needs the feature exact-trees.*upgrade or stop/s,
  );
  plant(world.root, { "d/a": "1" });
  fs.linkSync(`${world.root}/d/a`, `${world.root}/d/b`);
  await settle(world.root);
  assert.deepEqual(await capture(core, "d"), ["new d", "new d/a", "new d/b"]);
  plant(world.root, { "d/c": "2" });
  await settle(world.root);
  assert.deepEqual(await capture(core, "d"), ["new d/c"]);
  assert.deepEqual([(await headOf(core, "d")).revision, (await headOf(core, "d/a")).content?.hardLink], [1, undefined]);
  assert.doesNotMatch(formatOf(world.root), /exact-trees/);

  fs.rmSync(older);
  assert.deepEqual(await capture(core, "d"), []);
  assert.match(formatOf(world.root), /exact-trees/);
  const statOf = (name: string) => fs.statSync(`${world.root}/${name}`, { bigint: true });
  assert.equal((await headOf(core, "d")).mtimeNs, statOf("d").mtimeNs);
  for (const name of ["d/a", "d/b"]) assert.equal((await headOf(core, name)).content?.hardLink, statOf(name).ino);
});

test("a replica of version 0.3.0 that registers while the feature begins keeps it from being used", async (t) => {
  const world = await World.start(t);
  const rename: Tamper["rename"] = (real, from, to) => {
    if (to.at.endsWith("/format")) addOlder(world.root);
    return real.rename(from, to);
  };
  const core = await world.core({ tamper: { rename }, features: [] });
  await core.write("written", "makes the manifest");
  assert.equal(await core.history.tryExactTrees(), false);
  assert.equal(core.archive.allows("exactTrees"), false);
});
