import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

test("writes that share messages end one by one, also under the lowest limits, and short answers are enough to go on", async (t) => {
  const env = {
    SAFEFILE_MESSAGE_BYTES_MAX: "65536",
    SAFEFILE_WRITE_BYTES_MAX: "30000",
    SAFEFILE_WRITES_IN_FLIGHT_MAX: "5",
  };
  const { client } = await startWorld(Cleanup.of(t), env);
  const writes = Array.from({ length: 200 }, (_, at) => ({
    path: at % 50 === 49 ? `../${at}` : `d/${at}`,
    data: Buffer.alloc(at % 3 === 0 ? 20_000 : at, at),
    requestId: String(at),
  }));
  for (const isRepeat of [false, true]) {
    const answers = [];
    for await (const answer of client.writeMany(writes, { shortAnswers: true })) answers.push(answer);
    assert.equal(answers.length, writes.length);
    for (const { path, requestId, result, error } of answers) {
      assert.equal(error?.reason, path.startsWith("..") ? "PATH_INVALID" : undefined);
      if (!result) continue;
      const { etag, sizeBytes } = await client.stat(path);
      assert.deepEqual(
        [result.file?.revision, result.file?.etag, result.replayed, result.stages],
        [1n, etag, isRepeat, []],
      );
      assert.equal(Number(sizeBytes), writes[Number(requestId)]?.data.length);
    }
  }
});
