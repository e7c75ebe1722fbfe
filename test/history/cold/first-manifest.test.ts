import assert from "node:assert/strict";
import { test } from "node:test";
import { ioError, type Tamper, World } from "../../support/core.js";

test("a new volume that had no room for its first manifest is served once there is room", async (t) => {
  const world = await World.start(t);
  const tamper: Tamper = {
    makeDirectory: (real, name, mode) =>
      name.at.endsWith(".history") ? Promise.reject(ioError("ENOSPC")) : real.makeDirectory(name, mode),
  };
  const first = await world.core({ tamper });
  delete tamper.makeDirectory;
  const second = await world.core();
  await second.write("a", "one");
  assert.equal((await first.write("a", "two")).record?.changes[0]?.revision, 2);
});
