import assert from "node:assert/strict";
import { test } from "node:test";
import { InterceptingCall, type Interceptor } from "@grpc/grpc-js";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

test("the caller's interceptors see each kind of call, and its channel options override the client's", async (t) => {
  const { replica } = await startWorld(Cleanup.of(t));
  const methods: unknown[] = [];
  const interceptor: Interceptor = (options, next) => {
    methods.push(options.method_definition.path.split("/").at(-1));
    return new InterceptingCall(next(options));
  };
  const channelOptions = { "grpc.max_receive_message_length": 10_000 };
  using client = new SafefileClient({ address: replica.address, interceptors: [interceptor], channelOptions });
  await client.write("a", "a");
  await client.upload("a", Buffer.alloc(20_000));
  await assert.rejects(client.read("a"), { status: "RESOURCE_EXHAUSTED" });
  await client.changeTree([{ action: "remove", path: "a" }]);
  assert.deepEqual(methods, ["WriteFile", "UploadFile", "ReadFile", "ChangeTree"]);
});
