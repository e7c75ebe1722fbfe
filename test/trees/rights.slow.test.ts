import assert from "node:assert/strict";
import { test } from "node:test";
import { SafefileClient, type TreeStep } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { Guarded } from "../system/guarded.js";
import { plant, shown, write } from "./fixture.js";

const RULES = `
permit (principal, action, resource);
forbid (principal, action, resource in Safefile::Path::"t/mixed/closed");
forbid (principal, action == Safefile::Action::"delete", resource in Safefile::Path::"t/kept");`;

test("I13: one path that the policies refuse, however deep in a directory, refuses the whole", async (t) => {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, RULES, { caller: [] });
  const client = cleanup.closing(new SafefileClient({ address: (await guarded.start()).address, token: "caller" }));
  await plant(guarded.volume, { "t/mixed/closed": "secret", "t/kept": "1", "t/open/closed": "2" });
  const before = await shown(guarded.volume, "t");
  const refused: TreeStep[] = [
    write("t/mixed/closed"),
    { action: "write", path: "t/guess", data: Buffer.from("secret"), deltaBasePath: "t/mixed/closed" },
    { action: "check", path: "t/mixed/closed", ifRevision: 0 },
    { action: "remove", path: "t/mixed", recursive: true },
    { action: "copy", path: "t/mixed", target: "t/copy" },
    { action: "move", path: "t/mixed", target: "t/moved" },
    { action: "copy", path: "t/open", target: "t/mixed" },
    { action: "directory", path: "t/kept", replaceType: true },
  ];
  for (const step of refused)
    await assert.rejects(
      client.changeTree([write("t/a"), step]),
      { status: "PERMISSION_DENIED" },
      JSON.stringify(step),
    );
  // More than one message may name in any other call.
  const many = Array.from({ length: 4_000 }, (_, at) => write(`t/many/${at}`, ""));
  await assert.rejects(client.changeTree([...many, write("t/mixed/closed")]), { status: "PERMISSION_DENIED" });
  assert.deepEqual(await shown(guarded.volume, "t"), before);
  assert.equal((await client.changeTree([{ action: "copy", path: "t/open", target: "t/copy" }])).changedCount, 2);
});
