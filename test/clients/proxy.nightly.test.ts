import assert from "node:assert/strict";
import test from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith } from "../support/cli.js";
import { EnvironmentProxy } from "../support/environment-proxy.js";
import { FakeServer } from "./fake-server.js";

test("a proxy from the environment is not used for a replica on this machine", async (t) => {
  const cleanup = Cleanup.of(t);
  const fake = await FakeServer.start(cleanup);
  fake.put("a", "1");
  const { env, asked } = await EnvironmentProxy.start(cleanup);
  const [, local] = fake.address.split(":");
  for (const address of [fake.address, `localhost:${local}`, `ipv4:127.0.0.1:${local}`]) {
    const { stdout } = await exitsWith(0, ["ls"], { address, env });
    assert.equal(stdout, "a\n");
  }
  assert.deepEqual(asked, []);
});
