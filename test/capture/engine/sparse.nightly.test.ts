import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { World } from "../../support/core.js";
import { bytesOf, capture, settle } from "./fixture.js";

const readBytes = (): number => Number(/rchar: (\d+)/.exec(fs.readFileSync("/proc/self/io", "utf8"))![1]);

test("a capture reads no holes, and leaves out a huge file that has little else", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  await capture(core);
  const script = "echo a > image; truncate -s 30000001 image; echo b >> image; truncate -s 64M image";
  execFileSync("sh", ["-ec", `${script}; truncate -s 1T lastlog; echo x >> lastlog`], { cwd: world.root });
  await settle(world.root);
  const beforeBytes = readBytes();
  assert.deepEqual(await capture(core), ["new image", "sparse lastlog"]);
  await core.history.compact();
  assert(readBytes() - beforeBytes < 24 * 1024 ** 2, `${readBytes() - beforeBytes} bytes were read`);
  assert((await bytesOf(core, "image")).equals(fs.readFileSync(`${world.root}/image`)));
  await assert.rejects(capture(core, "lastlog", { signal: AbortSignal.timeout(500) }), "by its own path it is read");
});
