import assert from "node:assert/strict";
import { once } from "node:events";
import { constants, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { SafefileClient } from "@safefile/client";

for (const code of [constants.NGHTTP2_NO_ERROR, constants.NGHTTP2_PROTOCOL_ERROR, constants.NGHTTP2_INTERNAL_ERROR])
  test(`a change whose stream is reset with code ${code} is repeated as it was, and its outcome stays open`, async (t) => {
    const requests: Buffer[] = [];
    const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
      stream.on("error", () => undefined);
      stream.once("data", (request: Buffer) => {
        requests.push(request);
        stream.close(code);
      });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const client = new SafefileClient({ address, retry: { attemptsMax: 2 } });
    t.after(() => {
      client.close();
      server.close();
    });
    await assert.rejects(client.write("a", Buffer.from("x")), { status: "UNAVAILABLE", outcome: "UNKNOWN" });
    assert.deepEqual(requests, [requests[0], requests[0]]);
  });
