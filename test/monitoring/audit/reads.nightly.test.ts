/** Makes each call that can return or copy a file's content, and searches the audit trail for that file. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { create, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { type AuditEvent, deploy, RecoveryService, TreeJobAction } from "@safefile/client";
import type { RPC_TABLE, RpcName } from "../../../services/access/rpc-table.js";
import { rowOf } from "../../../services/api/grpc/rights.js";
import { SERVICES } from "../../../services/api/grpc/services.js";
import { all } from "../../support/all.js";
import { Cleanup } from "../../support/cleanup.js";
import { safefile, tempDir } from "../../support/cli.js";
import { ask } from "../../support/raw.js";
import { plant } from "../../sync/site.js";
import { Guarded } from "../../system/guarded.js";
import { clientOf, eventsOf } from "./events.js";

const RULES = `
permit (principal, action, resource);
forbid (principal == Safefile::Identity::"token:stranger", action, resource);`;
const FILE = "bank/pay/file";
const DEPLOYED = "www/in/page";
const RELEASED = "www.releases/1/in/page";

const cleanup = new Cleanup();
after(() => cleanup.end());
const guarded = await Guarded.prepare(cleanup, RULES, { reader: [], stranger: [] });
const replica = await guarded.start({ auditReads: true });
const [ops, reader] = [clientOf(cleanup, replica), clientOf(cleanup, replica, "reader")];
const { raw } = guarded.as(replica, "reader");
for (const path of ["bank/other", FILE]) await ops.write(path, "first");
await ops.snapshots.create("bank", "then");
await ops.write(FILE, "second");
await deploy(ops, plant(`${await tempDir(cleanup)}/site`, { "in/page": "welcome" }), "www");
await ops.snapshots.create("www", "site");

const snapshot = (value: string) => ({ kind: { case: "snapshot", value } });
const asOf = (value: string) => ({ case: "asOfSnapshot", value });
const part = (name: string, value: object = {}) => ({ part: { case: name, value } });
let copies = 0;
const target = () => ({ targetPath: `copies/${copies++}` });
const copy = (path: string) => ({ operations: [{ path, action: { case: "copy", value: target() } }] });
const copyTree = (path: string) => [
  part("header", { operationCount: 1n }),
  part("operations", copy(path)),
  part("commit"),
];
const longList = (last: string) => ({ paths: [...Array.from({ length: 150 }, (_, at) => `list/${at}`), last] });

type Reading = { [Rpc in RpcName]: (typeof RPC_TABLE)[Rpc] extends { reads: object } ? Rpc : never }[RpcName];
/** The messages of a call, and the paths by which it must be found. A "?" marks a possible read. */
type Call = [sent: object | object[], ...found: string[]];
const IN_DEPLOY = [`${DEPLOYED}?`, `${RELEASED}?`];

const CALLS: Record<Reading, Call[]> = {
  ReadFile: [
    [{ path: FILE }, FILE],
    [{ path: DEPLOYED }, DEPLOYED, RELEASED],
    [{ path: RELEASED }, `${DEPLOYED}?`, RELEASED],
  ],
  ReadFiles: [
    [{ paths: [FILE] }, FILE],
    [{ tree: "bank" }, `${FILE}?`],
    [longList(FILE), `${FILE}?`],
    [{ tree: "www" }, ...IN_DEPLOY],
    [{ tree: "www.releases/1/in" }, ...IN_DEPLOY],
    [longList(DEPLOYED), ...IN_DEPLOY],
    [{ tree: "bank", withoutContents: true }],
    [{ paths: ["bank"] }],
    [longList("list/last")],
  ],
  ReadRevision: [[{ path: FILE, revision: 1n }, FILE]],
  ReadPast: [
    [{ path: FILE, point: snapshot("then") }, FILE],
    [{ path: DEPLOYED, point: snapshot("site") }, DEPLOYED, RELEASED],
  ],
  DiffRevisions: [
    [{ path: FILE }, FILE],
    [{ path: "bank/other", basePath: FILE, baseRevision: 1n }, FILE],
  ],
  DiffTree: [
    [{ path: "bank", base: snapshot("then"), patch: true }, `${FILE}?`],
    [{ path: "www", base: snapshot("site"), patch: true }, ...IN_DEPLOY],
    [{ path: "bank", base: snapshot("then") }],
  ],
  ExportTree: [
    [{ path: "" }, `${FILE}?`, ...IN_DEPLOY],
    [{ path: "bank", point: asOf("then") }, `${FILE}?`],
    [{ path: "www", point: asOf("site") }, ...IN_DEPLOY],
  ],
  CopyFile: [
    [{ path: FILE, ...target() }, FILE],
    [{ path: RELEASED, ...target() }, `${DEPLOYED}?`, RELEASED],
  ],
  ExecuteTransaction: [[copy(FILE), FILE]],
  ChangeTree: [
    [copyTree("bank"), `${FILE}?`],
    [copyTree("www.releases/1"), ...IN_DEPLOY],
  ],
  StartTreeJob: [[{ path: "bank", ...target(), action: TreeJobAction.COPY }, `${FILE}?`]],
  StartRestore: [
    [{ path: "bank", tree: true, ...target(), point: asOf("then") }, `${FILE}?`],
    [{ path: "bank", tree: true, ...target(), point: asOf("then"), dryRun: true }],
  ],
};

const METHODS = SERVICES.flatMap(({ methods }) => methods);

/** Searches for the three paths. The result says by which of them an event was found. */
async function search(method: string): Promise<(event: AuditEvent) => string[]> {
  const found = new Map<string, string[]>();
  for (const path of [FILE, DEPLOYED, RELEASED])
    for (const { eventId, possibleRead } of await eventsOf(ops, { path, method }))
      found.set(eventId, [...(found.get(eventId) ?? []), possibleRead ? `${path}?` : path]);
  return ({ eventId }) => found.get(eventId) ?? [];
}

/** The entries of the reader's calls. Those of a job's changes have no peer. */
const callsOf = async (method: string): Promise<AuditEvent[]> =>
  (await eventsOf(ops, { identity: "token:reader", method })).filter(({ peer }) => peer !== "");

test("each RPC whose answer has content says so in its row", () => {
  const hasContent = (message: DescMessage, above: readonly DescMessage[] = []): boolean =>
    !above.includes(message) &&
    message.fields.some((field) =>
      field.message
        ? hasContent(field.message, [...above, message])
        : (field.name === "data" && field.scalar === ScalarType.BYTES) || field.name === "diff",
    );
  const returning = METHODS.filter(({ output }) => hasContent(output)).map(({ name }) => name);
  const reading = METHODS.filter((method) => rowOf(method).reads && rowOf(method).audit === "read");
  assert.deepEqual(
    returning,
    reading.map(({ name }) => name),
  );
});

for (const [rpc, calls] of Object.entries(CALLS))
  test(`${rpc} is found by the files that it may have read, and by no others`, async () => {
    const method = METHODS.find(({ name }) => name === rpc)!;
    for (const [sent] of calls) {
      const messages = [sent].flat().map((each) => create(method.input, each as never));
      const answer = await raw.send(ask(method, ...messages));
      assert.equal(answer.code, "OK", answer.message);
      const { restoreId, job } = (answer.messages[0] ?? {}) as { restoreId?: string; job?: { jobId: string } };
      if (restoreId) await all(reader.watchRestore(restoreId));
      if (job) await all(reader.treeJobs.watch(job.jobId));
    }
    assert.deepEqual(
      (await callsOf(rpc)).map(await search(rpc)),
      calls.map(([, ...found]) => found),
    );
  });

test("a restore to another path is found when a plan names its paths", async () => {
  const point = { case: "asOfSnapshot", value: "then" } as const;
  const start = RecoveryService.method.startRestore;
  const plan = await reader.call(start, { path: "bank", tree: true, ...target(), point, dryRun: true });
  await all(reader.watchRestore(plan.restoreId));
  const { restoreId } = await reader.call(start, { point: { case: "planId", value: plan.restoreId } });
  await all(reader.watchRestore(restoreId));
  assert.deepEqual((await callsOf("StartRestore")).map(await search("StartRestore")).at(-1), [`${FILE}?`]);
});

test("a follower is found while it follows; a refused read and a deploy are no possible reads", async () => {
  const following = ops.follow("bank/pay");
  await following.next();
  await assert.rejects(clientOf(cleanup, replica, "stranger").readTree("bank"), { reason: "PERMISSION_DENIED" });
  const { stdout } = await safefile(["audit", "--path", FILE, "--method", "ReadFiles", "--limit", "1"], replica);
  assert.match(stdout, / - {2}ReadFiles {2}\w+ {2}possible read {2}bank\/pay /);
  await following.return(undefined);
  const changes = (await eventsOf(ops, { path: DEPLOYED })).filter(({ identity }) => identity === "");
  assert.deepEqual(
    changes.filter(({ possibleRead }) => possibleRead),
    [],
  );
});
