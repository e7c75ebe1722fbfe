import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { World } from "../../support/core.js";

test("a file changed by an outside program is read only once to find that out, however often it is described", async (t) => {
  const world = await World.start(t);
  let opened = 0;
  const core = await world.core({
    tamper: {
      openRead: (real, name) => {
        if (name.at.endsWith("/f")) opened += 1;
        return real.openRead(name);
      },
    },
  });
  await core.write("f", "before");
  await writeFile(path.join(world.root, "f"), "behind"); // The same length, so only the bytes show the change.
  for (let look = 0; look < 5; look++) assert.equal((await core.files.peek("f" as FilePath))?.externallyChanged, true);
  assert.equal(opened, 1);
  await writeFile(path.join(world.root, "f"), "before");
  assert.equal((await core.files.peek("f" as FilePath))?.revision, 1);
});
