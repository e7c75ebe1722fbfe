import assert from "node:assert/strict";
import { open, readdir, readFile, stat } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

const MIB = 1024 * 1024;
const SIZE_BYTES = 48 * MIB + 123;
/** Allows for the file system's own blocks beside the few that hold data. */
const SPACE_BYTES_MAX = MIB;

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

const at = (name: string) => path.join(world.volume, name);

/** Makes a file of holes with a few bytes in between, and a hole or data at the end. */
async function makeSparse(name: string, endsInHole: boolean): Promise<Buffer> {
  await using file = await open(at(name), "w");
  await file.truncate(SIZE_BYTES);
  for (const position of [5, 3 * MIB - 2, 20 * MIB + 4096, ...(endsInHole ? [] : [SIZE_BYTES - 5])])
    await file.write(Buffer.from("data!"), 0, 5, position);
  return await readFile(at(name));
}

async function spaceOf(file: string): Promise<number> {
  return (await stat(file)).blocks * 512;
}

async function checkSparse(name: string, content: Buffer): Promise<void> {
  assert.ok(content.equals(await readFile(at(name))), `${name} has the same bytes`);
  const space = await spaceOf(at(name));
  assert.ok(space < SPACE_BYTES_MAX, `${name} takes ${space} bytes`);
}

for (const endsInHole of [true, false])
  test(`a sparse file with ${endsInHole ? "a hole" : "data"} at its end stays sparse in its backup and in an upload`, async () => {
    const { client } = world;
    const name = `disk-${endsInHole}`;
    const upload = `upload-${endsInHole}`;
    const content = await makeSparse(name, endsInHole);
    await client.write(name, Buffer.from("small"));
    await client.write(upload, content);
    await checkSparse(upload, content);
  });

test("a sparse file stays sparse when it is edited, copied, moved, rolled back and restored", async () => {
  const { client } = world;
  const content = await makeSparse("image", true);
  const edit = Buffer.from("edit");
  await client.patch("image", [{ offset: 9 * MIB, length: edit.length, data: edit }]);
  edit.copy(content, 9 * MIB);
  await checkSparse("image", content);
  await client.append("image", edit);
  await checkSparse("image", Buffer.concat([content, edit]));
  await client.copy("image", "copy", { revision: 2 });
  await checkSparse("copy", content);
  await client.move("copy", "moved");
  await checkSparse("moved", content);
  await client.rollback("image", 2);
  await checkSparse("image", content);
  await client.transaction((tx) => tx.move("moved", "last").append("image", edit));
  await checkSparse("last", content);
  await checkSparse("image", Buffer.concat([content, edit]));
});

test("a small file gets holes too", async () => {
  const { client } = world;
  const content = Buffer.alloc(60_000);
  content.write("data", 30_000);
  await client.write("small", content);
  await client.write("other", Buffer.from("x"));
  await client.transaction((tx) => tx.write("several", content).write("other", content));
  for (const name of ["small", "several", "other"]) {
    assert(content.equals(await readFile(at(name))), name);
    assert.equal(await spaceOf(at(name)), 4096, name);
  }
  // Nothing but zeros, which end within a block.
  await client.write("zeros", Buffer.alloc(5000));
  assert.deepEqual([(await stat(at("zeros"))).size, await spaceOf(at("zeros"))], [5000, 0]);
});

test("the stored contents of sparse files take no more space than the files", async () => {
  const objects = path.join(world.volume, ".safefile/objects");
  const entries = await readdir(objects, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  assert.ok(files.length >= 2, "the contents are objects");
  for (const { name, parentPath } of files) {
    const space = await spaceOf(path.join(parentPath, name));
    assert.ok(space < SPACE_BYTES_MAX, `${name} takes ${space} bytes`);
  }
});
