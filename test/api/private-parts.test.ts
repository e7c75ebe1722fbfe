/** Private parts of Node whose loss no other test is sure to notice. See docs/internals/private-parts.md. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Socket } from "node:net";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { TLSSocket } from "node:tls";

test("a TLS socket keeps its TCP socket in _parent", () => {
  const tcp = new Socket();
  const tls = new TLSSocket(tcp, { isServer: true });
  assert.equal(Reflect.get(tls, "_parent"), tcp);
  tls.destroy();
});

test("_readableState.autoDestroy decides whether a stream that has ended is destroyed", async () => {
  for (const autoDestroy of [true, false]) {
    const stream = new Duplex({ read: () => undefined });
    Object.assign(Reflect.get(stream, "_readableState"), { autoDestroy });
    stream.end().resume().push(null);
    await once(stream, "end");
    await new Promise(setImmediate);
    assert.equal(stream.destroyed, autoDestroy);
  }
});
