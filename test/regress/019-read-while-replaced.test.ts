import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { type Core, World } from "../support/core.js";

test("I2: a file opened just before it is replaced is the earlier revision", async (t) => {
  const world = await World.start(t);
  const path = "f" as FilePath;
  let replace = false;
  const core: Core = await world.core({
    tamper: {
      openRead: async (real, name) => {
        const handle = await real.openRead(name);
        if (!replace || !name.at.endsWith("/f")) return handle;
        replace = false;
        await core.write(path, "two");
        const { stat } = handle;
        await using live = await real.locate(path);
        const ctimeNs = (await real.stat(live))?.ctimeNs;
        assert(ctimeNs !== undefined);
        // The kernel may give both files the same change time, because nothing asked for a finer one before the rename.
        handle.stat = async () => ({ ...(await stat.call(handle)), ctimeNs });
        return handle;
      },
    },
  });
  await core.write(path, "one");
  replace = true;
  const { handle, info } = await core.files.open(path);
  await using open = handle;
  assert(!replace, "it was not replaced, so nothing was tested");
  const bytes = Buffer.alloc(3);
  await open.read(bytes, 0);
  assert.equal(bytes.toString(), "one");
  assert.equal(info.revision, 1);
  assert.deepEqual(Buffer.from(info.sha256 ?? []), createHash("sha256").update("one").digest());
});
