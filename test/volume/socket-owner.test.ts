import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { type Ends, remoteOwnerOf } from "../../services/volume/socket-owner.js";

async function listening(t: TestContext, port = 0) {
  const server = createServer({ allowHalfOpen: true }).listen(port, "127.0.0.1");
  t.after(() => void server.close());
  await once(server, "listening");
  return server;
}

/** A connection, with its ends as the server saw them when it began. */
async function connection(t: TestContext): Promise<{ client: Socket; ends: Ends }> {
  const server = await listening(t);
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [[accepted]] = await Promise.all([once(server, "connection") as Promise<[Socket]>, once(client, "connect")]);
  t.after(() => [accepted, client].map((each) => each.destroy()));
  const { localAddress, localPort, remoteAddress, remotePort } = accepted.on("error", () => undefined);
  return { client, ends: { localAddress, localPort, remoteAddress, remotePort } };
}

test("the kernel names the user at the other end of a connection", async (t) => {
  assert.equal(remoteOwnerOf((await connection(t)).ends), process.geteuid!());
});

test("a socket that its program has closed has no owner, although the kernel may show root", async (t) => {
  const { client, ends } = await connection(t);
  await once(client.destroy(), "close");
  assert.throws(() => remoteOwnerOf(ends), /has closed its socket/);
});

test("a connection that was reset has no owner, also when a listener has taken its port", async (t) => {
  const { client, ends } = await connection(t);
  await once(client.resetAndDestroy(), "close");
  assert.throws(() => remoteOwnerOf(ends), /no such socket/);
  await listening(t, ends.remotePort);
  assert.throws(() => remoteOwnerOf(ends), /has closed its socket/);
});
