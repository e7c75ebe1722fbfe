/** One caller takes all it can of a quota, including others' unused shares, and another still gets its work done. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FileOpsService, TreeService } from "@safefile/client";
import type { Permit } from "../../services/admission/shares.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { Cleanup } from "../support/cleanup.js";
import { World } from "../support/core.js";
import { ask } from "../support/raw.js";
import { type Caller, Guarded } from "../system/guarded.js";

const own = (name: string) =>
  `permit (principal == Safefile::Identity::"token:${name}", action, resource in Safefile::Path::"${name}");`;

test("one caller crowds out no other", async (t) => {
  const guarded = await Guarded.prepare(Cleanup.of(t), own("a") + own("b"), { a: [], b: [], nobody: [] });
  const one = await guarded.start({ uploadsKeptMax: 4, streamsMax: 1_000, uploadIdleMs: 600_000 });
  const a = guarded.as(one, "a");
  const b = guarded.as(one, "b");
  for (const [name, caller] of Object.entries({ a, b }))
    await caller.call(FileOpsService.method.writeFile, { path: `${name}/tree/file`, data: Buffer.from(name) });

  await t.test("with headers of large transactions", async () => {
    const { changeTree } = TreeService.method;
    const header = { part: { case: "header", value: { operationCount: 1n } } } as const;
    let ended = 0;
    // Each would count as 500 paths. A call on the same connection is answered once they have arrived.
    const nobody = guarded.as(one, "nobody");
    for (let at = 0; at < 570; at++)
      void nobody.raw.send(ask(changeTree, header), { end: false, deadlineMs: 600_000 }).then(() => ended++);
    await nobody.refusal(FileOpsService.method.statFile, { path: "a" });
    const copy = { path: "b/tree", action: { case: "copy", value: { targetPath: "b/copy" } } } as const;
    const operations = { part: { case: "operations" as const, value: { operations: [copy] } } };
    const { code, message } = await b.send(changeTree, header, operations, { part: { case: "commit", value: {} } });
    assert.equal(code, "OK", message);
    assert.equal(ended, 0, "a stream was refused, so the others hold paths");
  });

  await t.test("with unfinished uploads", async () => {
    const data = Buffer.alloc(100_000);
    const upload = (caller: Caller, path: string, sizeBytes: number) =>
      caller.send(
        FileOpsService.method.uploadFile,
        { part: { case: "header", value: { path, uploadId: "id", sizeBytes: BigInt(sizeBytes) } } },
        { part: { case: "chunk", value: { data } } },
      );
    for (let at = 0; at < 4; at++) await upload(a, `a/${at}`, 2 * data.length);
    assert.match(
      (await upload(a, "a/more", data.length)).message,
      /limit of 4 unfinished uploads\. You \(token:a\) hold 4/,
    );
    assert.equal((await upload(b, "b/more", data.length)).code, "OK");
  });
});

test("a pin counts for the callers who may pin its path", async (t) => {
  const core = await (await World.start(t)).core();
  const pin = async (identity: string, path: string) => {
    await core.write(path, "text");
    return core.history.pin(path as FilePath, 1, true, { identity } as Permit, (other) => other.startsWith(identity));
  };
  await pin("a", "a/first");
  const pins = Array.from({ length: 10_000 }, (_, at) => ({ path: `a/${at}`, revision: 1 }));
  await core.history.manifests.update((now) => ({ ...now, pins }));
  await assert.rejects(pin("a", "a/more"), /10000 pinned revisions on one volume. You \(a\) hold 10000/);
  assert(await pin("b", "b/more"));
});
