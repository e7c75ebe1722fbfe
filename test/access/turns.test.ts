import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { StatusSchema } from "#rpc/status_pb.js";
import type { Credentials } from "../../services/access/callers.js";
import { Turns } from "../../services/admission/turns.js";
import { Calls } from "../../services/api/grpc/call.js";
import { UndecodedRequest } from "../../services/api/grpc/definition.js";
import { toServiceError, toStatus } from "../../services/api/grpc/status.js";
import type { Wire, WireStatus } from "../../services/api/grpc/wire.js";
import { schema } from "../../services/config/config.js";
import { CallerLimitError, DrainingError } from "../../services/errors/index.js";
import type { CallEntry } from "../../services/monitoring/audit/entry.js";
import { Failures } from "../../services/monitoring/audit/failures.js";
import { Scheduler } from "../../services/scheduler/scheduler.js";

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

/** Calls with a limit of 5 a second, at a time that stands still. A path begins with the name of its caller. */
function start(t: TestContext) {
  t.mock.method(performance, "now", () => 0);
  const entries: CallEntry[] = [];
  const failures = new Failures((entry) => entries.push(entry));
  const refused = new Map<string | undefined, Error>();
  const callerOf = ({ authorization: identity }: Credentials) => {
    if (refused.has(identity)) throw refused.get(identity);
    return { identity, groups: [] };
  };
  const calls = new Calls(
    { ...schema.parse({}), callsMax: 1_000, callerCallsPerSecondMax: 5 },
    {
      error: assert.ifError,
      failed: () => undefined,
      scheduler: new Scheduler(),
      callers: { callerOf } as never,
      policies: undefined,
      auditing: { trail: { failures, record: () => undefined } as never, auditReads: false },
      volumeAnswers: true,
      refusalOf: () => undefined,
    },
  );
  const begun: string[] = [];
  const handler = async (request: unknown) => ({ count: begun.push((request as { path: string }).path) });
  const write = (path: string) => {
    const wire = {
      request: new UndecodedRequest(toBinary(writeFile.input, create(writeFile.input, { path }))),
      metadata: { get: (name: string) => (name === "authorization" ? path.split("/") : []) },
      session: { socket: {} },
      on: () => undefined,
    } as unknown as Wire;
    return { wire, answer: new Promise<WireStatus | null>((resolve) => calls.run(writeFile, handler, wire, resolve)) };
  };
  return { calls, write, begun, refused, entries, failures };
}

const greedy = (count: number): string[] => Array.from({ length: count }, (_, at) => `greedy/${at + 1}`);
const BURST = ["modest/1", ...greedy(5), "modest/2"];
const AT_ONCE = BURST.filter((path) => path !== "greedy/5");

test("the end of a burst begins after the call of another that came later", async (t) => {
  const { write, begun } = start(t);
  await Promise.all(BURST.map((path) => write(path).answer));
  assert.deepEqual(begun, [...AT_ONCE, "greedy/5"]);
});

for (const end of ["is answered", "loses its credentials"])
  test(`a call that ${end} before its turn never begins`, async (t) => {
    const { calls, write, begun, refused } = start(t);
    const answers = BURST.map((path) => write(path).answer);
    // Only promises run until here, so the timer of the turn cannot have fired.
    await answers.at(-1);
    const reason = new DrainingError();
    if (end === "is answered") calls.answerAll(reason);
    else {
      refused.set("greedy", reason);
      calls.recheck();
    }
    assert.equal((await answers.at(-2))?.details, reason.message);
    await setImmediate();
    assert.deepEqual(begun, AT_ONCE);
  });

test("a call beyond the limit is decoded only for an entry of its own in the audit trail, and the rest is counted", async (t) => {
  const { write, entries, failures } = start(t);
  const paths = greedy(5 + 100 + 7);
  const sent = paths.map(write);
  await Promise.all(sent.map(({ answer }) => answer));
  failures.endWindow();
  assert.deepEqual(
    entries.map(({ identity, reason, paths, count }) => [identity, reason, count ?? paths[0]]),
    [...paths.slice(5, 105), 7].map((each) => ["greedy", "LIMIT_EXCEEDED", each]),
  );
  assert.deepEqual(
    paths.filter((_, at) => sent[at]?.wire.request instanceof UndecodedRequest),
    paths.slice(105),
  );
});

test("each refusal of a flood has the facts of its own call", () => {
  const about = { what: "calls a second", limit: 5, setting: "callerCallsPerSecondMax" };
  const refusals = [
    [7, "a"],
    [7, "b"],
    [8, "b"],
    [8, "b", "team/a"],
  ] as const;
  const sent = refusals.map(([waitMs, digit, path]) => {
    const known = new Map([["trace_id", digit.repeat(32)]]);
    if (path) known.set("path", path);
    const error = new CallerLimitError(about, waitMs);
    return { expected: toStatus(error, known), metadata: toServiceError(error, known).metadata };
  });
  for (const { expected, metadata } of sent)
    assert.deepEqual(
      fromBinary(StatusSchema, new Uint8Array(metadata.get("grpc-status-details-bin")[0] as Buffer)),
      expected,
    );
  assert.match(new Error().stack ?? "", /\n +at /, "other errors keep their stacks");
});
