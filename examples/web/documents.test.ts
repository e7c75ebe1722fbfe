import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import test from "node:test";
import { startCluster } from "@safefile/client/testing";
import { Documents } from "./documents.js";

test("a document and its entry change together", async () => {
  await using cluster = await startCluster();
  await using server = createServer(new Documents(cluster.client).serve).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/documents`;
  const put = (body: string) => fetch(`${url}/a`, { method: "PUT", body });

  await Promise.all([1, 2, 3, 4, 5].map((length) => put("x".repeat(length))));
  const text = await (await fetch(`${url}/a`)).text();
  assert.deepEqual(await (await fetch(url)).json(), [{ name: "a", sizeBytes: text.length }]);

  await fetch(`${url}/a`, { method: "DELETE" });
  assert.deepEqual(await (await fetch(url)).json(), []);

  // Now the entry cannot be written, so the document must not appear.
  await cluster.client.makeDirectory("index/a.json");
  assert.equal((await put("x")).ok, false);
  assert.equal((await fetch(`${url}/a`)).status, 404);
  assert.equal((await cluster.client.readTree("incoming")).files.size, 0);
});
