/** A stream that ends before its sender says so changes nothing. A proxy may turn a cancellation into such an end. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { FileOpsService, type UploadHeaderSchema } from "#gen/file_ops_service_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

const chunk = (text: string, offset = 0) => ({
  part: { case: "chunk" as const, value: { data: Buffer.from(text), offset: BigInt(offset) } },
});
const keepAlive = (offset: number) => ({
  part: { case: "chunk" as const, value: { ...chunk("", offset).part.value, crc32c: 0 } },
});
const upload = (value: MessageInitShape<typeof UploadHeaderSchema>, ...chunks: ReturnType<typeof chunk>[]) =>
  ask(FileOpsService.method.uploadFile, { part: { case: "header", value } }, ...chunks);
const held = (name: string) => readFile(path.join(world.volume, name), "utf8").catch(() => undefined);

for (const [kind, uploadId] of [
  ["without an id", ""],
  ["with an id", "id"],
] as const) {
  for (const [what, chunks] of [
    ["ends after its header", []],
    ["ends after a chunk", [chunk("half")]],
    ["ends after a chunk that keeps it alive", [chunk("half"), keepAlive(4)]],
    ["has its end at another offset", [chunk("half"), chunk("", 8)]],
    ["goes on after its end", [chunk("half"), chunk("", 4), chunk("more", 4), chunk("", 8)]],
  ] as const)
    test(`an upload ${kind} that ${what} changes nothing`, async () => {
      const name = `${kind} ${what}`;
      await world.client.write(name, Buffer.from("old"));
      const { code, info } = await world.raw.send(upload({ path: name, uploadId, explicitEnd: true }, ...chunks));
      assert.deepEqual([code, info?.metadata.outcome, await held(name)], ["INVALID_ARGUMENT", "NOT_COMMITTED", "old"]);
    });

  test(`an upload ${kind} that has only its end makes an empty file`, async () => {
    const { code } = await world.raw.send(upload({ path: kind, uploadId, explicitEnd: true }, chunk("")));
    assert.deepEqual([code, await held(kind)], ["OK", ""]);
  });
}

test("empty pieces of a source do not end its upload, also without checksums", async () => {
  const pieces = ["", "one", "", "", "two", ""].map((text) => Buffer.from(text));
  for (const crc32c of [true, false]) {
    await world.client.upload(`paused-${crc32c}`, pieces, { crc32c });
    assert.equal(await held(`paused-${crc32c}`), "onetwo");
  }
});

test("an upload that has all its declared bytes still waits for its end", async () => {
  const { code } = await world.raw.send(upload({ path: "sized", sizeBytes: 3n, explicitEnd: true }, chunk("all")));
  assert.deepEqual([code, await held("sized")], ["INVALID_ARGUMENT", undefined]);
});

test("an upload that was cut off keeps its bytes, and goes on from them", async () => {
  const header = { path: "resumed", uploadId: "resumed", explicitEnd: true };
  const first = "x".repeat(200_000);
  assert.equal((await world.raw.send(upload(header, chunk(first)))).code, "INVALID_ARGUMENT");
  const { code } = await world.raw.send(upload(header, chunk("y", first.length), chunk("", first.length + 1)));
  assert.deepEqual([code, await held("resumed")], ["OK", `${first}y`]);
});

test("an upload without an end marker, a size or a digest is refused at its first message", async () => {
  const refused = await world.raw.send(upload({ path: "old" }), { end: false });
  assert.deepEqual([refused.fields, await held("old")], [["header.explicit_end"], undefined]);
  for (const declared of [{ sizeBytes: 3n }, { sha256: createHash("sha256").update("new").digest() }]) {
    assert.equal((await world.raw.send(upload({ path: "old", ...declared }, chunk("new")))).code, "OK");
    assert.equal((await world.raw.send(upload({ path: "old", ...declared }, chunk("n")))).code, "INVALID_ARGUMENT");
  }
  assert.equal(await held("old"), "new");
});

test("an import that ends without its trailer writes nothing, even when the archive is whole", async () => {
  await world.client.write("tree/a", Buffer.from("a"));
  const archive = await (await world.client.exportTree("tree")).bytes(1024 * 1024);
  const { fields } = await world.raw.send(
    ask(
      RecoveryService.method.importTree,
      { part: { case: "header", value: { path: "imported" } } },
      { part: { case: "chunk", value: { data: archive } } },
    ),
  );
  assert.deepEqual(fields, ["trailer"]);
  await assert.rejects(world.client.stat("imported"), { reason: "PATH_NOT_FOUND" });
});
