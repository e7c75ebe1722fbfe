import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { type Tamper, toRemove, toWrite, World } from "../../support/core.js";

test("I1: on a network volume, the second name of a file that moves is durable before the commit point", async (t) => {
  const world = await World.start(t);
  const calls: string[] = [];
  const tamper: Tamper = {
    rename: (real, from, to) => {
      if (/\/h\d+$/.test(from.at)) calls.push("link");
      else if (/\/committed\/[^/]+$/.test(to.at)) calls.push("commit");
      return real.rename(from, to);
    },
    syncDirectory: (real, name) => {
      if (name.at.includes("/staging/") && calls.length > 0) calls.push("flush");
      return real.syncDirectory(name);
    },
  };
  const core = await world.core({ tamper, config: { volumeKind: "network", baseSettleMs: 0 } });
  await core.write("a", "text");
  const source = { from: "path", path: "a" as FilePath } as const;
  await core.changeAll([
    { ...toWrite("b", ""), kind: "MOVE", source },
    { ...toRemove("a"), kind: "MOVE" },
  ]);
  assert.deepEqual(calls, ["link", "flush", "commit"]);
});
