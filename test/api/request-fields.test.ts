import assert from "node:assert/strict";
import { test } from "node:test";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { ExecuteTransactionRequestSchema as Schema } from "@safefile/client";
import { decodeInSlices } from "../../services/api/grpc/request-fields.js";
import { many } from "../system/held.js";

const encoded = (operations: object[]) => toBinary(Schema, create(Schema, { volume: "v", operations }));
const patch = (count: number) => ({
  path: `${count}`,
  action: { case: "patch", value: { edits: many(count, (at) => ({ offset: BigInt(at) })), sha256: Buffer.from("x") } },
});
const removal = (count: number) => ({ action: { case: "attributes", value: { removeXattrs: many(count, String) } } });

test("a request that is decoded in slices is the one that is decoded at once", async () => {
  const bytes = encoded([...many(300, () => patch(1)), ...[249, 250, 251, 2_000].map(patch), removal(900), patch(0)]);
  // Joined messages are one message, and a field that this version lacks is kept.
  for (const each of [bytes, Buffer.concat([bytes, Buffer.from([0xf8, 0x07, 1]), bytes])])
    assert.deepEqual(await decodeInSlices(Schema, each), fromBinary(Schema, each));
  await assert.rejects(decodeInSlices(Schema, bytes.subarray(0, -3)));
});

test("too many fields are refused, and so are too many texts in one message", async () => {
  await assert.rejects(decodeInSlices(Schema, encoded([removal(20_001)])), /remove_xattrs.*20000 entries/);
  const bytes = Buffer.concat(Array(11).fill(encoded([removal(19_000)])));
  await assert.rejects(decodeInSlices(Schema, bytes), /200000 fields/);
});
