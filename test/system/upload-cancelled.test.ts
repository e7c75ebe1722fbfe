import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import { startWorld } from "../support/world.js";

const whole = Buffer.from("the first part, and the rest");
/** Each way to declare the end, and the field that the error names. */
const ENDS = [
  [{}, "header.explicit_end"],
  [{ explicitEnd: true }, "chunk"],
  [{ sizeBytes: BigInt(whole.length) }, "header.size_bytes"],
  [{ sha256: createHash("sha256").update(whole).digest() }, "header.sha256"],
] as const;

// Node cancels a call by a half-close and then a reset. The reset may come late, and a proxy may drop it.
test("I6: an upload whose cancellation arrives as the end of its stream leaves the file as it was", async (t) => {
  const { raw, client, volume } = await startWorld(Cleanup.of(t));
  await client.write("dump", Buffer.from("before"));
  for (const [end, field] of ENDS)
    for (const uploadId of ["", field]) {
      const { fields, info } = await raw.send(
        ask(
          FileOpsService.method.uploadFile,
          { part: { case: "header", value: { path: "dump", uploadId, ...end } } },
          { part: { case: "chunk", value: { data: whole.subarray(0, 14) } } },
        ),
      );
      assert.deepEqual([fields, info?.metadata.outcome], [[field], "NOT_COMMITTED"]);
    }
  assert.equal(await readFile(path.join(volume, "dump"), "utf8"), "before");
});
