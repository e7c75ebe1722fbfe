import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { type WrittenEntry, writeTar } from "../../../services/restore/tar/tar-writer.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { startWorld } from "../../support/world.js";
import { archiveOf, ended, imported } from "./archives.js";

const { client, volume } = await startWorld(Cleanup.of({ after }));
const spools = `${volume}/.safefile/imports`;
const filesOf = (count: number) => Array.from({ length: count }, (_, at) => [`f${at}`, `<content ${at}>`] as const);

async function operationsIn(tree: string): Promise<number> {
  const operations = new Set<string>();
  for await (const { operationId } of client.list(tree)) operations.add(operationId);
  return operations.size;
}

test("an import of thousands of files is one transaction", async () => {
  const files = filesOf(2_500);
  assert.deepEqual((await imported(client, "many", await archiveOf(files))).failures, []);
  for (const [name, text] of files) assert.equal(readFileSync(`${volume}/many/${name}`, "utf8"), text);
  assert.equal(await operationsIn("many"), 1);
});

test("I9: a file that is damaged in the received archive fails alone", async () => {
  await until(() => !existsSync(spools) || readdirSync(spools).length === 0);
  const files = filesOf(1_500);
  const { lockId } = await client.locks.acquire({ path: "damaged", subtree: true });
  const job = await client.importTree("damaged", await archiveOf(files));
  const spool = `${spools}/${readdirSync(spools)[0]}`;
  const damaged = readFileSync(spool, "latin1").replace("<content 700>", "<content ???>");
  // The job is already reading the other entries, so the file must not be truncated.
  writeFileSync(spool, damaged, { encoding: "latin1", flag: "r+" });
  await client.locks.release(lockId);
  const { failures } = await ended(client, job);
  assert.deepEqual(
    failures.map(({ path }) => path),
    ["damaged/f700"],
  );
  assert(!existsSync(`${volume}/damaged/f700`));
  for (const [name, text] of files.toSpliced(700, 1))
    assert.equal(readFileSync(`${volume}/damaged/${name}`, "utf8"), text);
});

test("I14: a transaction of an import holds a bounded amount of extended attributes", async () => {
  const xattrs = { "user.note": Buffer.alloc(3_000, "x") };
  const attributes = { mode: 0o644, owner: { uid: 0, gid: 0 }, mtimeNs: 10n ** 18n, xattrs };
  async function* entries(): AsyncGenerator<WrittenEntry[]> {
    yield filesOf(3_500).map(([path]) => ({ path, type: "file", sizeBytes: 0, ...attributes }));
  }
  assert.deepEqual((await imported(client, "noted", await buffer(writeTar(entries())))).failures, []);
  assert.equal(readdirSync(`${volume}/noted`).length, 3_500);
  assert.equal(await operationsIn("noted"), 2);
});
