import assert from "node:assert/strict";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, before, test } from "node:test";
import { SafefileError } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startWorld, type World } from "../support/world.js";

const cleanup = new Cleanup();
let world: World;
before(async () => {
  world = await startWorld(cleanup);
});
after(() => cleanup.end());

/** The path of a name in a directory of the volume, in bytes. */
const at = (directory: string, name: Buffer): Buffer =>
  Buffer.concat([Buffer.from(`${path.join(world.volume, directory)}/`), name]);

test("I13: files whose names have joiners in valid places can be written, listed and read", async () => {
  const names = [
    "\u0645\u06cc\u200c\u062e\u0648\u0627\u0647\u0645.txt",
    "\u0dc1\u0dca\u200d\u0dbb\u0dd3",
    "\u{1f468}\u200d\u{1f469}\u200d\u{1f467}",
  ];
  for (const name of names) await world.client.write(`joined/${name}`, Buffer.from(name));
  const listed: string[] = [];
  for await (const each of world.client.list("joined")) listed.push(each.path);
  assert.deepEqual(listed.sort(), names.map((name) => `joined/${name}`).sort());
  for (const name of names) {
    assert.equal((await world.client.read(`joined/${name}`)).bytes.toString(), name);
    assert.equal(await readFile(path.join(world.volume, "joined", name), "utf8"), name);
  }
});

for (const [what, name, shown] of [
  ["in another spelling", Buffer.from("cafe\u0301.txt"), "cafe\\u{301}.txt"],
  ["that is not UTF-8", Buffer.from("caf\xe9.txt", "latin1"), "caf\\xE9.txt"],
] as const)
  test(`a tree with a name ${what} in it is neither deleted nor moved, not even in part, and the error shows the name`, async () => {
    const { client } = world;
    await client.write("tree/deep/plain.txt", Buffer.from("x"));
    await mkdir(path.join(world.volume, "tree/deep/empty"), { recursive: true });
    await writeFile(at("tree/deep", name), "kept");
    for (const change of [() => client.remove("tree", { recursive: true }), () => client.move("tree", "moved")])
      await assert.rejects(change, (error: unknown) => {
        assert.ok(error instanceof SafefileError);
        assert.deepEqual([error.reason, error.outcome], ["PATH_INVALID", "NOT_COMMITTED"]);
        assert.ok(error.message.includes(`tree/deep holds "${shown}"`), error.message);
        return true;
      });
    assert.equal(await readFile(at("tree/deep", name), "utf8"), "kept");
    assert.equal((await readdir(path.join(world.volume, "tree/deep"))).length, 3);
    assert.equal(await client.read("tree/deep/plain.txt").then(({ bytes }) => bytes.toString()), "x");
    await rm(at("tree/deep", name));
  });
