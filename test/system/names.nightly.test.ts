import assert from "node:assert/strict";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { RevisionKind, SafefileError } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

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

test("I13: a name of any bytes has one path", async () => {
  const { client } = world;
  await mkdir(`${world.volume}/odd`);
  await writeFile(at("odd", Buffer.from("caf\xe9.txt", "latin1")), "outside");
  const path = "odd/caf�E9�.txt";
  assert.equal((await client.read(path)).bytes.toString(), "outside");
  await client.write(path, "inside");
  assert.equal(await readFile(at("odd", Buffer.from("caf\xe9.txt", "latin1")), "utf8"), "inside");
  await assert.rejects(client.write("odd/cafe\u0301", ""), /exactly these bytes is called odd\/cafe�CC81�/);
  const adopted = await client.adopt(
    { directory: "odd", name: Buffer.from("caf\xe9.txt", "latin1") },
    { targetName: "a" },
  );
  assert.equal(adopted.revision?.kind, RevisionKind.MOVE);
  assert.deepEqual(await readdir(`${world.volume}/odd`), ["a"]);
});

test("a tree with a name that no path can have is neither deleted nor moved, not even in part, and the error shows the name", async () => {
  const { client } = world;
  await client.write("tree/deep/plain.txt", Buffer.from("x"));
  await mkdir(path.join(world.volume, "tree/deep/.safefile"));
  for (const change of [() => client.remove("tree", { recursive: true }), () => client.move("tree", "moved")])
    await assert.rejects(change, (error: unknown) => {
      assert.ok(error instanceof SafefileError);
      assert.deepEqual([error.reason, error.outcome], ["PATH_INVALID", "NOT_COMMITTED"]);
      assert.ok(error.message.includes('tree/deep holds ".safefile"'), error.message);
      return true;
    });
  assert.deepEqual((await readdir(path.join(world.volume, "tree/deep"))).sort(), [".safefile", "plain.txt"]);
});
