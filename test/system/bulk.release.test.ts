import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile, tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";

const MiB = 1024 * 1024;

test("many files and large files", async (t) => {
  const cleanup = Cleanup.of(t);
  const { client, volume, replica } = await startWorld(cleanup, { SAFEFILE_UPLOAD_SYNC_BYTES: String(8 * MiB) });

  await t.test("put -r streams a tree, reports a refused file once, and writes nothing twice", async () => {
    const dir = await tempDir(cleanup);
    const names = Array.from({ length: 140 }, (_, at) => String(at));
    await client.makeDirectory("t/1-taken");
    for (const name of [...names, "1-taken"]) writeFileSync(`${dir}/${name}`, name, { mode: 0o600 });
    writeFileSync(`${dir}/large`, randomBytes(MiB + 1), { mode: 0o600 });
    for (let run = 0; run < 2; run++) {
      const words = ["--json", "put", "-r", "--in-batches", dir, "t", "--request-id", "same"];
      const lines = jsonLines((await safefile(words, { address: replica.address })).stdout);
      assert.equal(lines.filter(({ revision }) => revision === 1).length, 141);
      assert.deepEqual([lines.length, lines.at(-1)?.failed], [143, 1]);
    }
    await client.remove("t/1-taken", { recursive: true });
    for (const name of [...names, "large"]) {
      assert.ok(readFileSync(`${volume}/t/${name}`).equals(readFileSync(`${dir}/${name}`)));
      assert.equal(statSync(`${volume}/t/${name}`).mode & 0o777, 0o600);
    }
  });

  await t.test("a listing says of each entry what StatFile says", async () => {
    mkdirSync(`${volume}/t/5d`);
    await client.remove("t/8");
    for (const name of ["7", "8", "5d/new", "new"]) writeFileSync(`${volume}/t/${name}`, "from outside");
    const listed = [];
    for await (const file of client.list("t", { recursive: true, pageSize: 135 })) listed.push(file);
    assert.equal(listed.length, 144);
    assert.deepEqual(listed, await Promise.all(listed.map(({ path }) => client.stat(path))));
  });

  await t.test("uploads whose buffers are reused and freed arrive whole, in the file and in the store", async () => {
    const contents = [33 * MiB, ...Array<number>(11).fill(MiB + 7)].map((sizeBytes) => randomBytes(sizeBytes));
    const each = contents.map(async (bytes, at) => {
      // Only a source that can be read again gets an upload id.
      await client.upload(`u/${at}`, at % 2 === 0 ? [bytes] : bytes);
      assert.ok(readFileSync(`${volume}/u/${at}`).equals(bytes));
      assert.ok(bytes.equals((await client.readRevision(`u/${at}`, 1)).bytes));
    });
    await Promise.all(each);
  });
});
