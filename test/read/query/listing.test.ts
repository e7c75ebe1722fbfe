import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { bytesOfPath } from "../../../services/read/query/listing.js";
import { plant } from "../../capture/engine/fixture.js";
import { type Core, World } from "../../support/core.js";

async function pagesOf({ listing }: Core, count: number): Promise<string[][]> {
  const pages: string[][] = [];
  for (let after: Uint8Array | undefined = new Uint8Array(); after; ) {
    const { files, leftOut, next } = await listing.page("", { recursive: true, after, count });
    pages.push([...files, ...leftOut].map((each) => `${each.type} ${bytesOfPath(each)}`));
    after = next;
  }
  return pages;
}

test("a recursive listing that reads directories ahead has the pages of one that reads each alone", async (t) => {
  const world = await World.start(t);
  const many = Array.from({ length: 150 }, (_, at) => [`deep/ä${at % 7}/${at % 30}/${at}`, `wide/${at}/file`]).flat();
  const odd = ["a/b", "a.txt", "a/\uff5e", "a/🙂/x", "own/.safefile/x", "s/.snapshot/x", "s/t/u", "shut/x", "z/z"];
  plant(world.root, Object.fromEntries([...many, ...odd].map((path) => [path, ""])));
  fs.mkdirSync(Buffer.from(`${world.root}/z/caf\xe9/below`, "latin1"), { recursive: true });
  fs.symlinkSync("../deep", `${world.root}/a/link`);
  fs.chmodSync(`${world.root}/shut`, 0);
  world.cleanup.defer(() => fs.chmodSync(`${world.root}/shut`, 0o700));
  const [alone, ahead] = [await world.core(), await world.core({ isUnwrapped: true })];
  for (const count of [7, 128]) assert.deepEqual(await pagesOf(ahead, count), await pagesOf(alone, count));

  const singles = t.mock.method(ahead.volume, "listLive").mock;
  const [all] = await pagesOf(ahead, 1_000);
  assert.deepEqual(all, (await pagesOf(alone, 1_000))[0]);
  assert(many.every((path) => all?.includes(`file ${path}`)));
  assert(singles.callCount() < 10, `${singles.callCount()} of 300 directories were read alone`);
});
