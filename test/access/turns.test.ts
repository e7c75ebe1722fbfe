import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { create, toBinary } from "@bufbuild/protobuf";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import type { Credentials } from "../../services/access/callers.js";
import { Turns } from "../../services/access/turns.js";
import { Calls } from "../../services/api/grpc/call.js";
import { Undecoded } from "../../services/api/grpc/definition.js";
import type { Wire, WireStatus } from "../../services/api/grpc/wire.js";
import { schema } from "../../services/config/config.js";
import { DrainingError } from "../../services/errors/index.js";

const { writeFile } = FileOpsService.method;

test("a burst is spread only while another caller is there, and that one does not wait", () => {
  let nowMs = 0;
  const turns = new Turns(50, () => nowMs);
  const burst = (): number[] => Array.from({ length: 7 }, () => turns.take("greedy"));
  assert.deepEqual(burst(), [0, 0, 0, 0, 0, 0, 0]);
  turns.take("modest");
  assert.deepEqual(burst(), [0, 0, 0, 0, 10, 20, 30]);
  assert.equal(turns.take("modest"), 0);
  nowMs = 1_001;
  assert.deepEqual(burst(), [0, 0, 0, 0, 0, 0, 0]);
});

test("a call that ends before its turn never begins, and one beyond the limit is not decoded", async (t) => {
  t.mock.method(performance, "now", () => 0);
  const calls = new Calls(
    { ...schema.parse({}), callsMax: 100, callerCallsPerSecondMax: 5 },
    {
      error: assert.ifError,
      failed: () => undefined,
      callers: { callerOf: ({ authorization }: Credentials) => ({ identity: authorization, groups: [] }) } as never,
      policies: undefined,
      auditing: undefined,
      volumeAnswers: true,
      refusalOf: () => undefined,
    },
  );
  const begun: string[] = [];
  const answers = new Map<string, WireStatus | null>();
  const handler = async (request: unknown) => ({ count: begun.push((request as { path: string }).path) });
  const wires = ["modest 1", ...[1, 2, 3, 4, 5, 6].map((at) => `greedy ${at}`), "modest 2"].map((path) => {
    const wire = {
      request: new Undecoded(toBinary(writeFile.input, create(writeFile.input, { path }))),
      metadata: { get: (name: string) => (name === "authorization" ? path.split(" ") : []) },
      session: { socket: {} },
      on: () => undefined,
    } as unknown as Wire;
    calls.run(writeFile, handler, wire, (failure) => answers.set(path, failure));
    return wire;
  });
  // Only promises run here, so the timer of the turn cannot fire.
  for (let step = 0; step < 100; step++) await undefined;
  calls.answerAll(new DrainingError());
  await setImmediate();
  assert.deepEqual(begun, ["modest 1", "greedy 1", "greedy 2", "greedy 3", "greedy 4", "modest 2"]);
  assert.equal(answers.get("greedy 5")?.details, new DrainingError().message);
  assert.match(answers.get("greedy 6")?.details ?? "", /limit of 5 calls a second/);
  assert(wires[6]?.request instanceof Undecoded);
});
