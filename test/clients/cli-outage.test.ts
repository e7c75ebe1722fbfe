import assert from "node:assert/strict";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { Cleanup } from "../support/cleanup.js";
import { FakeServer } from "./fake-server.js";
import { fault } from "./fault.js";
import { runHere } from "./in-process.js";

test("a command fails with its question about its path, and does not go on by a guess", async (t) => {
  const fake = await FakeServer.start(Cleanup.of(t));
  fake.put("a", "text");
  // The first asks for the type of the path, and the second whether it is deployed.
  for (const command of ["log a", "cat a --snapshot monday"]) {
    fake.plant("StatFile", () => {
      throw fault(status.INTERNAL, "INTERNAL", "a passing failure");
    });
    const { code, stdout, stderr } = await runHere(command.split(" "), { SAFEFILE_ADDRESS: fake.address });
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /a passing failure/);
  }
});
