import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { service } from "grpc-health-check";
import { runHere } from "./in-process.js";

/** A server that is serving, and refuses the question about any name with `code`. */
async function refusing(t: TestContext, code: grpc.status) {
  const server = new grpc.Server();
  t.after(() => server.forceShutdown());
  const check: grpc.handleUnaryCall<{ service: string }, object> = ({ request }, reply) =>
    request.service ? reply({ code, details: "No answer today." }) : reply(null, { status: "SERVING" });
  server.addService(service, { check });
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  const address = `127.0.0.1:${port}`;
  return { address, health: (...more: string[]) => runHere(["health", ...more], { SAFEFILE_ADDRESS: address }) };
}

test("health says so when a serving replica does not tell whether all is published", async (t) => {
  const { health } = await refusing(t, grpc.status.INTERNAL);
  const { code, stdout } = await health();
  assert.equal(code, 0);
  assert.match(stdout, /is serving, but did not tell whether.*No answer today/s);
  assert.match(JSON.parse((await health("--json")).stdout).unpublishedError, /No answer today/);
});

test("health does not blame an older replica for not knowing that question", async (t) => {
  const { address, health } = await refusing(t, grpc.status.NOT_FOUND);
  assert.deepEqual(await health(), { code: 0, stdout: `${address} is serving\n`, stderr: "" });
});
