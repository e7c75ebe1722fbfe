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

test("in a script, a command repeats a call for as long as the libraries do", async (t) => {
  const fake = await FakeServer.start(Cleanup.of(t));
  fake.put("a", "text");
  const starting = () => {
    throw fault(status.UNAVAILABLE, "RECOVERY_STATE", "The replica is replaying.");
  };
  // At a terminal, the fifth attempt is the last.
  fake.plant("StatFile", ...Array.from({ length: 5 }, () => starting));
  const { code, stderr } = await runHere(["stat", "a"], { SAFEFILE_ADDRESS: fake.address });
  assert.equal(code, 0, stderr);
});
