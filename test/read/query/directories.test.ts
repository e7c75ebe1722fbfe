import assert from "node:assert/strict";
import { linkSync, mkdirSync, renameSync, statSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { Directories } from "../../../services/read/query/directories.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { Cleanup } from "../../support/cleanup.js";
import { tampered } from "../../support/core.js";
import { tempVolume } from "../../support/volume.js";

/** A large directory that was last changed `ageMs` ago, by the clock of the reader. */
async function site(t: TestContext, directory: string, ageMs: number, kind: "local" | "network" = "local") {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const real = cleanup.closing(await PosixVolume.open(root, kind, assert.fail));
  const at = `${root}/${directory}`;
  mkdirSync(at, { recursive: true });
  writeFileSync(`${at}/0`, "");
  for (let name = 1; name < 2_000; name++) linkSync(`${at}/0`, `${at}/${name}`);
  const listLive = t.mock.fn((_real: unknown, name: FilePath | "") => real.listLive(name));
  const { ctimeMs } = statSync(at);
  const directories = new Directories(tampered(real, { listLive }), 10_000, () => ctimeMs + ageMs);
  const read = async (from: string, listing?: string) =>
    [...(await directories.read(directory as FilePath, Buffer.from(from), listing))].flat();
  const names = async (from: string, listing?: string) => (await read(from, listing)).map(({ name }) => name);
  for (let page = 0; page < 5; page++) assert.deepEqual(await names("998"), ["998", "999"]);
  return { at, ctimeMs, read, names, reads: listLive.mock.callCount(), listLive };
}

for (const directory of ["", "a/b"])
  test(`the large directory "${directory}" is not read for each page, and a change shows at once`, async (t) => {
    const { at, ctimeMs, names, reads } = await site(t, directory, 60_000);
    assert.equal(reads, 2);
    renameSync(`${at}/999`, `${at}/new`);
    // The kernel's clock has not gone on by a minute, and may be in the same tick.
    while (statSync(at).ctimeMs === ctimeMs) {
      renameSync(`${at}/new`, `${at}/999`);
      renameSync(`${at}/999`, `${at}/new`);
    }
    assert.deepEqual(await names("998"), ["998", "new"]);
  });

test("a change time proves nothing when it is recent, or comes from a network volume", async (t) => {
  assert.equal((await site(t, "d", 50)).reads, 5);
  assert.equal((await site(t, "d", 60_000, "network")).reads, 5);
});

for (const kind of ["local", "network"] as const)
  test(`a listing reads a ${kind} directory that keeps changing once, and shows all that was there at its start`, async (t) => {
    const { at, names, reads, listLive } = await site(t, "d", 0, kind);
    for (let page = 0; page < 5; page++) {
      assert.deepEqual(await names("998", "first"), ["998", "999"]);
      writeFileSync(`${at}/new`, "");
    }
    assert.equal(listLive.mock.callCount(), reads + 1);
    // Another replica may have served the first pages of this one.
    assert.deepEqual(await names("998", "second"), ["998", "999", "new"]);
    for (const listing of ["first", "second"]) await names("999", listing);
    assert.equal(listLive.mock.callCount(), reads + 2);
  });

test("names are sorted by the bytes of their spellings", async (t) => {
  const { at, read } = await site(t, "d", 0);
  const names = [Buffer.from("z"), Buffer.from("é"), Buffer.from([0xe9]), Buffer.from("\uff5e"), Buffer.from("😀")];
  for (const name of names) writeFileSync(Buffer.concat([Buffer.from(`${at}/`), name]), "");
  assert.deepEqual(
    (await read("a")).map(({ name }) => name),
    ["z", "é", "\uff5e", "�E9�", "😀"],
  );
});
