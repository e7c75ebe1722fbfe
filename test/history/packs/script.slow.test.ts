import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BlockKind } from "../../../services/history/packs/block.js";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { Packs } from "../../../services/history/packs/packs.js";
import { flip, stored } from "../../integrity/verify/store.js";
import { World } from "../../support/core.js";
import { tempVolume } from "../../support/volume.js";
import { noise, packOf } from "./fixture.js";

test("the script reads revisions out of packs, far from the repository", async (t) => {
  const world = await World.start(t);
  const { root } = world;
  const cwd = await tempVolume(world.cleanup);
  copyFileSync(new URL("../../../../scripts/read-pack.ts", import.meta.url), `${cwd}/read-pack.ts`);
  const run = (...args: string[]) => spawnSync(process.execPath, ["read-pack.ts", ...args], { cwd });
  const read = (...args: string[]): Buffer => {
    const { status, stdout, stderr } = run(...args);
    assert.equal(status, 0, String(stderr));
    return stdout;
  };
  const refuses = (why: RegExp, ...args: string[]): void => {
    const { status, stdout, stderr } = run(...args);
    assert.deepEqual([status, stdout.length], [1, 0]);
    assert.match(String(stderr), why);
  };

  const core = await world.core();
  const large = Buffer.from(noise(1, 400_000).toString("hex"));
  const edited = Buffer.from(large).fill("edit", 300_000, 300_100);
  writeFileSync(`${root}/ä b`, "from outside");
  for (const bytes of [large, edited, ""]) await core.write("ä b", bytes);
  await core.history.compact();
  assert.match(String(read(root)), /^1\t12\t\S+Z\t"ä b"\n2\t800000\t.*\n3\t.*\n4\t0\t.*\n$/);
  assert.equal(String(read(root, "ä b", "1")), "from outside");
  assert(edited.equals(read(root, "ä b".normalize("NFD"), "3")));
  refuses(/no pack has such a revision/, root, "ä b", "5");
  const [listed] = (await core.history.manifests.current()).manifest.packs;
  const [table] = (await core.history.packs.file(listed!)).blocksOf(BlockKind.revisions);
  flip(stored(root, "history/packs/*[0-9]")[0]!, table!.offset + 20);
  assert.equal(String(read(root, "ä b", "1")), "from outside", "parity stands in for a block of revisions");
  flip(stored(root, "history/packs/*[0-9]")[0]!, 100);
  refuses(/block 0 is damaged/, root, "ä b", "2");

  const key = noise("key", 32).toString("hex");
  writeFileSync(`${cwd}/keys`, `${"0".repeat(64)}\r\n${key}\r\n`);
  const { name } = await packOf(new Packs(core.volume, { keys: parseKeys(key) }), { a: [large, edited] });
  const pack = `${root}/.safefile/history/packs/${name}`;
  assert(edited.equals(read("--key-file", "keys", pack, "a", "2")));
  refuses(/is encrypted/, pack);
});
