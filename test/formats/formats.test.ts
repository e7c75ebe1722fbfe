import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { Cleanup } from "../cluster/cleanup.js";
import { startRedis } from "../cluster/redis.js";
import { startReplica } from "../cluster/replica.js";
import { tempVolume } from "../cluster/volume.js";
import { firstVersion } from "../redis/first-version.js";
import { connect } from "../system/world.js";
import { CONTENTS } from "./contents.js";

async function unpacked(cleanup: Cleanup, name: string) {
  const volume = await tempVolume(cleanup);
  execFileSync("tar", ["-xpzf", path.join(import.meta.dirname, `../../../test/formats/${name}.tar.gz`), "-C", volume]);
  return { cleanup, volume, redis: [(await startRedis({ cleanup })).url] };
}

for (const name of ["1", "1-spread-staging"])
  for (const volumeKind of ["local", "network"])
    test(`a volume of format ${name} opens whole as a ${volumeKind} volume, and keeps its format`, async (t) => {
      const site = await unpacked(Cleanup.of(t), name);
      const format = () => readFile(path.join(site.volume, ".safefile/format"), "utf8");
      const before = await format();
      const { client } = connect(site.cleanup, await startReplica({ ...site, config: { volumeKind, leaseMs: 1_000 } }));
      for (const [file, texts] of Object.entries(CONTENTS)) {
        await client.append(file, Buffer.from("more\n"));
        assert.equal(await readFile(path.join(site.volume, file), "utf8"), `${texts.at(-1) ?? ""}more\n`);
        for (const [at, text] of texts.entries())
          if (text) assert.equal(Buffer.from((await client.readRevision(file, at + 1)).bytes).toString(), text);
      }
      assert.equal(await format(), before);
    });

test("I3: version 0.1 refuses a volume whose staged names it would not find", async (t) => {
  const site = await unpacked(Cleanup.of(t), "1-spread-staging");
  const main = await firstVersion(site.cleanup);
  if (!main) return t.skip("this needs the git history");
  await assert.rejects(startReplica({ ...site, main }), /spread-staging/);
});
