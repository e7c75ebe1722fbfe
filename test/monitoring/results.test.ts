/** How calls count in the report. The clock is the test's, and a handler runs until the test ends it. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { type TestContext, test } from "node:test";
import type { DescMethod } from "@bufbuild/protobuf";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import type { Credentials } from "../../services/access/callers.js";
import { toActivity, toCallers } from "../../services/api/admin/activity.js";
import { type AnyHandler, Calls } from "../../services/api/grpc/call.js";
import { UndecodedRequest } from "../../services/api/grpc/definition.js";
import type { Wire } from "../../services/api/grpc/wire.js";
import { schema } from "../../services/config/config.js";
import {
  CredentialsEndedError,
  CredentialsUncheckedError,
  LimitExceededError,
  PathNotFoundError,
} from "../../services/errors/index.js";
import { ReportPage } from "../../services/monitoring/report/page.js";
import { Figures, takeFigures } from "../../services/monitoring/telemetry/figures.js";
import { Scheduler } from "../../services/scheduler/scheduler.js";
import { until } from "../support/eventually.js";

const { statFile, readFile } = FileOpsService.method;

const untilEnded: AnyHandler = async (_, { signal }) => {
  await once(signal, "abort");
  throw signal.reason;
};
const throwing = (error: Error) => () => Promise.reject(error);

function start(t: TestContext) {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const calls = new Calls(
    { ...schema.parse({}), callsMax: 1_000 },
    {
      error: assert.ifError,
      failed: () => undefined,
      scheduler: new Scheduler(),
      callers: { callerOf: ({ authorization }: Credentials) => ({ identity: authorization, groups: [] }) } as never,
      policies: undefined,
      auditing: undefined,
      volumeAnswers: true,
      refusalOf: () => undefined,
    },
  );
  takeFigures();
  const total = new Figures();
  /** Runs a call whose caller gives up after `afterMs`, and returns its result and reason. */
  const run = async (
    method: DescMethod,
    handler: AnyHandler,
    { afterMs = Infinity, timeoutMs = Infinity, identity = "lab", takesMessages = true } = {},
  ): Promise<string> => {
    let hasBegun = false;
    const wire = Object.assign(
      new EventEmitter().on("error", () => undefined),
      {
        request: new UndecodedRequest(Buffer.alloc(0)),
        metadata: { get: (name: string) => (name === "authorization" ? [identity] : []) },
        session: { socket: {} },
        getDeadline: () => Date.now() + timeoutMs,
        write: () => takesMessages,
        end: () => undefined,
      },
    );
    const begin: AnyHandler = (input, context) => {
      hasBegun = true;
      return handler(input, context);
    };
    calls.run(method, begin, wire as unknown as Wire, method.methodKind === "unary" ? () => undefined : undefined);
    await until(() => hasBegun && (takesMessages || wire.listenerCount("drain") > 0));
    if (afterMs < Infinity) {
      nowMs += afterMs;
      wire.emit("cancelled");
    }
    const taken = new Figures();
    await until(() => taken.merge(takeFigures().toJSON()).members("call").length > 0);
    total.merge(taken.toJSON());
    const { failed, rejected, reasons } = toActivity(taken).calls!;
    return `${failed ? "failed" : rejected ? "rejected" : "succeeded"} ${Object.keys(reasons)}`;
  };
  return { run, total };
}

test("a call fails as TOO_SLOW if its caller gives up while it waits for the replica", async (t) => {
  const { run } = start(t);
  assert.equal(await run(statFile, untilEnded, { afterMs: 400 }), "failed TOO_SLOW");
  assert.equal(await run(statFile, untilEnded, { afterMs: 100, timeoutMs: 100 }), "failed TOO_SLOW");
  const unaware: AnyHandler = (_, { signal }) => once(signal, "abort").then(() => ({}));
  assert.equal(await run(statFile, unaware, { afterMs: 400 }), "failed TOO_SLOW", "the answer came too late");
  const { applyRetention } = RecoveryService.method;
  assert.equal(await run(applyRetention, untilEnded, { afterMs: 9_000, timeoutMs: 9_000 }), "failed TOO_SLOW");
});

test("a caller that changes its mind, allows no time or takes no message causes no failure", async (t) => {
  const { run } = start(t);
  assert.equal(await run(statFile, untilEnded, { afterMs: 20 }), "rejected CANCELLED");
  assert.equal(await run(statFile, untilEnded, { afterMs: 400, timeoutMs: 5 }), "rejected CANCELLED");
  assert.equal(await run(RecoveryService.method.applyRetention, untilEnded, { afterMs: 9_000 }), "rejected CANCELLED");
  const download = async function* () {
    yield {};
  };
  const stalled = { afterMs: 9_000, timeoutMs: 9_000, takesMessages: false };
  assert.equal(await run(readFile, download, stalled), "rejected CANCELLED");
});

test("the expiry of a token is no failure, but an issuer that cannot be reached is one", async (t) => {
  const { run } = start(t);
  assert.equal(await run(statFile, throwing(new CredentialsEndedError("expired"))), "rejected UNAUTHENTICATED");
  const unchecked = new CredentialsUncheckedError({ issuer: "https://issuer.test", retryAfterMs: 1 });
  assert.equal(await run(statFile, throwing(unchecked)), "failed UNAUTHENTICATED");
});

test("the report ranks callers by their refusals, and ordinary answers are none", async (t) => {
  const { run, total } = start(t);
  const refuse = throwing(new LimitExceededError({ field: "paths", limit: "1" }));
  for (const identity of ["bank", "lab", "lab"]) await run(statFile, refuse, { identity });
  await run(statFile, throwing(new PathNotFoundError({ path: "a" })), { identity: "shop" });
  assert.deepEqual(
    toCallers(total).refusedCallers.map(({ caller, reasons }) => [caller, reasons]),
    [
      ["lab", { LIMIT_EXCEEDED: 2n }],
      ["bank", { LIMIT_EXCEEDED: 1n }],
    ],
  );
});

test("a page keeps the largest callers of any number, and pages without callers still read", () => {
  const figures = new Figures();
  figures.callers.refuse("refused", "PERMISSION_DENIED");
  figures.callers.charge("busy", 1e6);
  for (let at = 1; at <= 5_000; at++) figures.callers.charge(`small ${at}`, at);
  const stored = JSON.parse(JSON.stringify(figures));
  assert.equal(stored.callers.length, 21);
  const minutes = ReportPage.shape.minutes.parse([
    [0, stored],
    [60_000, stored],
    [120_000, { sums: {}, peaks: {}, durations: {} }],
  ]);
  const { busiestCallers, refusedCallers } = toCallers(
    minutes.reduce((sum, [, each]) => sum.merge(each), new Figures()),
  );
  assert.partialDeepStrictEqual(busiestCallers[0], { caller: "busy", workSeconds: 2 });
  assert.partialDeepStrictEqual(refusedCallers, [{ caller: "refused", refusals: 2n }]);
});
