import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { stat, utimes, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import type { SafefileClient } from "@safefile/client";
import type { MutationResult, Revision } from "#gen/common_pb.js";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { requestSha256 } from "../../services/write/pipeline/request-digest.js";
import { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import { startWorld } from "../support/world.js";

const { client, raw, volume } = await startWorld(Cleanup.of({ after }));

/** Years ago, and with a fraction of a millisecond. */
const OLD = { seconds: 1_234_567_890n, nanos: 123_456_000 };
const OLD_NS = 1_234_567_890_123_456_000n;

const nsOf = ({ updateTime }: Pick<Revision, "updateTime">): bigint | undefined =>
  updateTime && updateTime.seconds * 1_000_000_000n + BigInt(updateTime.nanos);

/** The modification times of all revisions of a path, newest first. */
async function timesOf(client: SafefileClient, path: string): Promise<(bigint | undefined)[]> {
  const times: (bigint | undefined)[] = [];
  for await (const revision of client.revisions(path)) times.push(nsOf(revision));
  return times;
}

/** Times pass through a floating-point number of seconds on their way to the kernel, which rounds them. */
const isOld = (ns: bigint): boolean => ns > OLD_NS - 1000n && ns < OLD_NS + 1000n;

test("a change gives the file the requested modification time, and its revision reports it", async () => {
  const data = Buffer.from("text");
  const upload = (updateTime = OLD, uploadId = "") =>
    raw.send(
      ask(
        FileOpsService.method.uploadFile,
        {
          part: {
            case: "header",
            value: {
              path: `upload${uploadId}`,
              sizeBytes: BigInt(data.length),
              updateTime,
              uploadId,
              options: { requestId: `request${uploadId}` },
            },
          },
        },
        { part: { case: "chunk", value: { data } } },
      ),
    );
  const whole = (updateTime = OLD) =>
    raw.send(
      ask(FileOpsService.method.writeFile, { path: "whole", data, updateTime, options: { requestId: "whole" } }),
    );
  // Contents too large for a record take another way through the service.
  const large = { path: "large", data: Buffer.alloc(100_000, "text"), updateTime: OLD };
  const streamed = { path: "streamed", data, updateTime: OLD, options: { requestId: "streamed" } };
  const answers = (await raw.send(ask(FileOpsService.method.writeFiles, { write: streamed }))).messages;
  const write = { path: "several", action: { case: "write" as const, value: { data, updateTime: OLD } } };
  const made: Readonly<Record<string, MutationResult | undefined>> = {
    upload: ((await upload()).messages[0] as { result?: MutationResult }).result,
    uploadkept: ((await upload(OLD, "kept")).messages[0] as { result?: MutationResult }).result,
    whole: ((await whole()).messages[0] as { result?: MutationResult }).result,
    large: (await client.call(FileOpsService.method.writeFile, large)).result,
    streamed: (answers[0] as unknown as { answer: { value?: MutationResult } }).answer.value,
    several: (await client.call(FileOpsService.method.executeTransaction, { operations: [write] })).items[0] as never,
  };
  for (const [name, result] of Object.entries(made)) {
    const { mtimeNs } = await stat(path.join(volume, name), { bigint: true });
    assert(isOld(mtimeNs), `${name}: ${mtimeNs}`);
    assert(result?.revision && result.file, name);
    assert.deepEqual([nsOf(result.revision), nsOf(result.file)], [mtimeNs, mtimeNs], name);
    const listed = await timesOf(client, name);
    assert.deepEqual(listed, [mtimeNs], name);
    assert.equal(nsOf((await client.readRevision(name, 1)).revision), mtimeNs, name);
  }

  // The repeated request is recognised. With another time it is a different request.
  const again = (await upload()).messages[0] as { result?: MutationResult };
  assert.equal(again.result?.replayed, true);
  assert.equal((await whole({ seconds: 5n, nanos: 0 })).info?.reason, "REQUEST_ID_REUSED");
  for (const uploadId of ["", "kept"])
    assert.equal((await upload({ seconds: 5n, nanos: 0 }, uploadId)).info?.reason, "REQUEST_ID_REUSED");
});

test("each revision reports the modification time of its file, also of one from outside", async () => {
  const file = path.join(volume, "file");
  await writeFile(file, "outside");
  await utimes(file, 1_000_000, 1_000_000);
  await client.write("file", Buffer.from("ours"));
  const { mtimeNs } = await stat(file, { bigint: true });
  await writeFile(file, "outside again");
  await utimes(file, 0, 0);
  await client.remove("file");
  await client.makeDirectory("directory");
  assert.deepEqual(await timesOf(client, "file"), [undefined, 0n, mtimeNs, 1_000_000_000_000_000n]);
  assert.deepEqual(await timesOf(client, "directory"), [undefined]);
});

test("a request without a modification time has the same digest as in versions that did not know such times", () => {
  const sha256 = createHash("sha256").update("text").digest();
  const intent = {
    path: "a/b" as FilePath,
    kind: "WRITE" as const,
    source: { from: "bytes" as const, bytes: Buffer.from("text"), sha256 },
    mode: undefined,
    precondition: { etag: undefined, ifRevision: 2 },
  };
  const before = createHash("sha256")
    .update(JSON.stringify([["a/b", "WRITE", sha256.toString("hex"), null, null, 2]]))
    .digest();
  assert(before.equals(requestSha256([{ ...intent, mtimeNs: undefined }])));
  assert(!before.equals(requestSha256([{ ...intent, mtimeNs: 0n }])));
});
