import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { World } from "../support/core.js";

test("I4: a new file does not replace one that a cache of the network volume has hidden", async (t) => {
  const world = await World.start(t);
  const at = path.join(world.root, "f");
  let isHidden = true;
  let links = 0;
  const core = await world.core({
    config: { volumeKind: "network" },
    tamper: {
      find: async (real, name) => {
        const found = await real.find(name);
        return isHidden ? { ...found, stat: undefined } : found;
      },
      // The failed link shows the host that there is a file.
      link: async (real, source, target) => {
        if (target.at.endsWith("/f")) {
          links += 1;
          isHidden = false;
        }
        return await real.link(source, target);
      },
    },
  });
  await writeFile(at, "of another program");
  const { record } = await core.write("f", "new");
  assert.equal(links, 1);
  assert.equal(await readFile(at, "utf8"), "new");
  const [change] = record?.changes ?? [];
  assert.deepEqual([change?.revision, change?.backupRevision], [2, 1], "what was there became a revision");
  const { info } = await core.files.open("f" as FilePath).then(async ({ handle, info }) => {
    await handle[Symbol.asyncDispose]();
    return { info };
  });
  assert.equal(info.revision, 2);
});
