/** Goes over the table of quotas. crowding.nightly.test.ts fills some of them in real replicas. */

import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { create, type DescMethod } from "@bufbuild/protobuf";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { TreeService } from "#gen/tree_service_pb.js";
import { ROOT } from "../../scripts/test/files.js";
import { NO_NAME } from "../../services/access/caller.js";
import type { Credentials } from "../../services/access/callers.js";
import { Policies } from "../../services/access/policy-set.js";
import { rpcsWhere } from "../../services/access/rpc-table.js";
import { QUOTAS, type Quota, type QuotaName } from "../../services/admission/quotas.js";
import { type Permit, Shares } from "../../services/admission/shares.js";
import { Calls } from "../../services/api/grpc/call.js";
import { streamsRequests } from "../../services/api/grpc/method-kind.js";
import { CallerRights, rowOf } from "../../services/api/grpc/rights.js";
import { SERVICES } from "../../services/api/grpc/services.js";
import type { Wire, WireStatus } from "../../services/api/grpc/wire.js";
import { schema } from "../../services/config/config.js";
import { DrainingError, SafeOperationError } from "../../services/errors/index.js";
import { Scheduler } from "../../services/scheduler/scheduler.js";
import { Parsers } from "../../services/write/content-rules/parsers.js";

const ALL_QUOTAS = Object.entries(QUOTAS) as [QuotaName, Quota][];
const SETTINGS = {
  ...schema.parse({}),
  callsMax: 40,
  pendingOperationsMax: 40,
  lockWaitersMax: 6,
  eventWatchesMax: 6,
  callKibMax: 1_000,
  readsMax: 12,
  watchersMax: 6,
  lockWatchesMax: 6,
};
const as = (identity: string) => ({ identity }) as Permit;

/** Takes all that `identity` can get. */
function fill(shares: Shares, identity: string) {
  const holding = shares.take(as(identity), 0);
  for (let amount = 0; ; amount++)
    try {
      holding.resize(amount + 1);
    } catch (refusal) {
      assert(refusal instanceof SafeOperationError && refusal.reason === "LIMIT_EXCEEDED");
      return { holding, amount, refusal };
    }
}

for (const [name, quota] of ALL_QUOTAS)
  test(`${name}: one identity reaches its limit, hears why it gets no more, and shuts out no other`, () => {
    const shares = new Shares(name, SETTINGS);
    const { limit } = shares;
    const unnamed = fill(shares, "");
    assert.equal(unnamed.amount, limit);
    unnamed.holding[Symbol.dispose]();
    const alone = fill(shares, "greedy");
    assert.equal(alone.amount, quota.share === "lent" ? limit : Math.ceil(limit / 2));
    assert.match(alone.refusal.message, new RegExp(`(?=.*${quota.what})(?=.*greedy).*Nothing was changed; \\w`));
    assert.equal(alone.refusal.status, quota.kept ? "INVALID_ARGUMENT" : "RESOURCE_EXHAUSTED");
    alone.holding[Symbol.dispose]();
    assert.equal(shares.total, 0);
    if (limit === 1) return;

    // The other one has something already, and can still get more.
    shares.take(as("modest"), Math.floor(limit / 4));
    fill(shares, "greedy");
    const modest = fill(shares, "modest");
    assert(modest.amount >= limit / 8, `only ${modest.amount} of ${limit}`);
    assert.equal(fill(shares, "greedy").amount, 0);
    const third = fill(shares, "third");
    assert(shares.total <= (quota.share === "lent" ? limit + Math.ceil(limit / 8) : limit));
    assert.doesNotMatch(third.refusal.message, /greedy|modest/);
  });

const RULES = `permit (principal, action, resource) unless { principal == Safefile::Identity::"token:nobody" };`;
const METHODS = SERVICES.flatMap(({ methods }) => methods);
/** The first message of each stream that needs a right. */
const FIRST: Readonly<Record<string, object>> = {
  ImportTree: { part: { case: "header", value: { path: "a" } } },
  UploadFile: { part: { case: "header", value: { path: "a" } } },
  ReadFiles: { paths: ["a"] },
  WriteFiles: { write: { path: "a" } },
  ChangeTree: { part: { case: "operations", value: { operations: [{ path: "a" }] } } },
};

/** Calls whose handlers read their requests, and end only with the test. */
function start(t: TestContext) {
  const calls = new Calls(SETTINGS, {
    error: assert.ifError,
    failed: () => undefined,
    scheduler: new Scheduler(),
    callers: { callerOf: ({ authorization: identity }: Credentials) => ({ identity, groups: [] }) } as never,
    policies: Policies.of(RULES, "main"),
    auditing: undefined,
    volumeAnswers: true,
    refusalOf: () => undefined,
  });
  const over = Promise.withResolvers<never>();
  over.promise.catch(() => undefined);
  t.after(() => over.reject(new DrainingError()));
  /** Makes calls until one is refused. Returns how many stay open, and that refusal. */
  return async (identity: string, method: DescMethod, first = FIRST[method.name] ?? { path: "a" }) => {
    let started = 0;
    const handler = async (input: unknown) => {
      started += 1;
      if (streamsRequests(method)) for await (const _ of input as AsyncIterable<object>);
      return await over.promise;
    };
    for (let open = 0; open <= 2 * SETTINGS.callsMax; open++) {
      let refusal: WireStatus | null | undefined;
      const refused = (status: WireStatus | null) => (refusal = status);
      const request = create(method.input, first as never);
      const metadata = { get: (key: string) => (key === "authorization" ? [identity] : []) };
      const stream = new Readable({ objectMode: true, read: () => undefined }).on("error", refused as never);
      stream.push(request);
      const wire = Object.assign(stream, { request, metadata, session: { socket: {} } });
      calls.run(method, handler, wire as unknown as Wire, method.methodKind === "unary" ? refused : undefined);
      for (let turn = 0; turn < 5; turn++) await setImmediate();
      if (refusal) return { open, started, refusal: refusal.details };
    }
    return assert.fail("no call was refused");
  };
}

for (const [name, { what, share, stalledMsMax }] of ALL_QUOTAS)
  for (const rpc of rpcsWhere(({ quotas }) => name !== "calls" && quotas.includes(name)))
    test(`${rpc} takes ${name} only with a right, and leaves some to others`, async (t) => {
      const method = METHODS.find((each) => each.name === rpc);
      assert(method);
      const flood = start(t);
      const needsRight = rowOf(method).needs(create(method.input, (FIRST[rpc] ?? { path: "a" }) as never)).length > 0;
      if (needsRight) assert.doesNotMatch((await flood("token:nobody", method)).refusal, /limit/);
      const greedy = await flood("greedy", method);
      // An export takes a slot of two quotas, and the smaller quota rejects it.
      if (name === "reads" && rpc === "ExportTree") return;
      const { limit } = new Shares(name, SETTINGS);
      // Where calls queue, more are open than have started, until the quota of all calls refuses them.
      assert.equal(stalledMsMax ? greedy.started : greedy.open, share === "lent" ? limit : Math.ceil(limit / 2));
      assert.match(greedy.refusal, new RegExp(stalledMsMax ? QUOTAS.calls.what : what));
      if (limit > 1) assert((await flood("modest", method))[stalledMsMax ? "started" : "open"] > 0);
    });

for (const method of METHODS.filter(streamsRequests))
  test(`streams of ${method.name} that name no path take no place from other calls`, async (t) => {
    const flood = start(t);
    // A caller without a name has no strict share.
    assert.match((await flood("", method, {})).refusal, /streams that have named no path/);
    assert.equal((await flood("modest", method)).open, method.name === "ImportTree" ? 4 : SETTINGS.callsMax / 2);
    assert.equal((await flood("third", FileOpsService.method.statFile)).open, SETTINGS.callsMax / 2);
  });

test("the header of a large transaction gives no permit", () => {
  const { changeTree } = TreeService.method;
  const rights = new CallerRights(Policies.of(RULES, "main"), NO_NAME, changeTree);
  rights.admit(create(changeTree.input, { part: { case: "header", value: {} } }));
  assert.throws(() => rights.permit(NO_NAME), /before the rights were asked/);
  rights.admit(create(changeTree.input, FIRST.ChangeTree));
  rights.permit(NO_NAME);
});

test("identities take turns at the parsers", async () => {
  const parsers = new Parsers({ ...SETTINGS, parsersMax: 1 });
  const served: string[] = [];
  const { signal } = new AbortController();
  await Promise.all(
    [..."aaaabbc"].map((identity) => parsers.use(async () => served.push(identity), { identity, signal }, false)),
  );
  assert.equal(served.join(""), "aabcaba");
});

test("only the check of rights makes permits", () => {
  const read = (file: string) => readFileSync(path.join(ROOT, file), "utf8");
  const makers = globSync("services/**/*.ts", { cwd: ROOT }).filter((file) => /\bas Permit\b/.test(read(file)));
  assert.deepEqual(makers.sort(), ["services/admission/shares.ts", "services/api/grpc/rights.ts"]);
});
