import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { FakeS3 } from "./fake-s3.js";
import { mirrored, Origin } from "./rebuild/origin.js";

const ID = "01ARZ3NDEKTSV4RRFFQ69G5FAV";

for (const refusal of [400, 403, undefined] as const)
  test(`a foreign object that answers ${refusal ?? 200} stops neither shipping, expiry nor a rebuild`, async (t) => {
    const cleanup = Cleanup.of(t);
    const origin = await Origin.make(cleanup);
    const s3 = await FakeS3.start(cleanup);
    await using served = await origin.serve(origin.root, { mirrorUrl: s3.url });
    const { client } = served;
    await client.write("first", Buffer.from("1"));
    await mirrored(client);
    const last = (pattern: RegExp): string => [...s3.objects.keys()].findLast((key) => pattern.test(key))!;
    const keys = [
      () => last(/^packs\/.*\d$/),
      () => last(/^manifests/),
      () => last(/^audit/).replace(/\d+-\d+$/, "0-99999999999999"),
      () => `manifests/000000000000.${ID}.1.1.1`,
      () => `manifests/999999999999.${ID}.1.1.1`,
      () => "packs/README.txt",
    ];
    for (const keyOf of keys) {
      const key = keyOf();
      s3.objects.set(key, { bytes: Buffer.alloc(s3.objects.get(key)?.bytes.length ?? 1), ...(refusal && { refusal }) });
      await client.write("last", Buffer.from(key));
      await mirrored(client);
    }
    await client.write("audited", Buffer.from("1"));
    await client.pruneMirror();
    const { root } = await origin.rebuild({ from: s3.url, asOf: "0s" });
    assert.deepEqual(
      [readFileSync(`${root}/first`, "utf8"), readFileSync(`${root}/last`, "utf8")],
      ["1", "packs/README.txt"],
    );
    assert.match(readFileSync(`${root}/.safefile/${last(/^audit/).replace(/\.\d+-\d+$/, "")}`, "utf8"), /"audited"/);
  });
