/** Sends each RPC that has a path to a deployed path whose release another program has changed. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { create, type DescMessage, type DescMethod } from "@bufbuild/protobuf";
import { timestampNow } from "@bufbuild/protobuf/wkt";
import { deploy, RecoveryService, TreeJobAction } from "@safefile/client";
import type { RPC_TABLE, RpcName } from "../../services/access/rpc-table.js";
import { rowOf } from "../../services/api/grpc/rights.js";
import { SERVICES } from "../../services/api/grpc/services.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { ask, RawClient } from "../support/raw.js";
import { startWorld } from "../support/world.js";
import { plant } from "./site.js";

const cleanup = new Cleanup();
const { client, volume, replica } = await startWorld(cleanup);
const raw = new RawClient(replica.address);
after(() => {
  raw.close();
  return cleanup.end();
});
const RELEASE = `${volume}/www.releases/1`;
await deploy(
  client,
  plant(`${await tempDir(cleanup)}/site`, { index: "welcome", prices: "1", "in/about": "us" }),
  "www",
);
await client.snapshots.create("www", "good");
const archive = Buffer.concat(await all(await client.exportTree("www/in")));
const watching = client.watch("www");
const { resumeToken } = (await watching.next()).value;
await watching.return(undefined);
for (const text of "234") await client.write("www.releases/1/in/about", text);

const site = { path: "www" };
const page = { path: "www/index" };
const point = { kind: { case: "snapshot", value: "good" } };
const data = Buffer.from("x");
const part = (name: string, value: object = {}) => ({ part: { case: name, value } });
const removal = { operations: [{ ...page, action: { case: "delete", value: {} } }] };

type WithPath = { [Rpc in RpcName]: (typeof RPC_TABLE)[Rpc]["deployed"] extends "none" ? never : Rpc }[RpcName];

/** The messages to send, and what only the release can have put into the answer. They run in this order. */
const CALLS: Record<WithPath, [sent: object | object[], shows?: RegExp]> = {
  StatFile: [page, /externallyChanged:true/],
  ListFiles: [site, /path:www\/index/],
  ReadFile: [page, /defaced/],
  ReadFiles: [{ tree: "www" }, /defaced/],
  WatchFiles: [{ ...site, recursive: true, followReleases: true, resumeToken }, /path:www\/in\/about/],
  StatPast: [{ ...page, point }, /releasePath:www.releases\/1\/index/],
  ListPast: [{ ...site, point }, /path:www\/prices/],
  ReadPast: [{ ...page, point }, /welcome/],
  ListDeleted: [{ ...site, recursive: true }, /path:www\/prices/],
  ListOperations: [site, /www.releases\/1\/in\/about/],
  DiffTree: [{ ...site, base: point, patch: true }, /\+defaced.*a\/prices/],
  GetUsage: [site, /www.releases\/1/],
  GetStatus: [site, /www.releases\/1\/index.*www.releases\/1\/prices/],
  CheckExcludes: [{ ...site, exclude: ["index", "prices", "about"] }, /warnings:\[The excludes leave out everything/],
  ExportTree: [site, /www\/index.*defaced/],
  ListRevisions: [page, /path:www.releases\/1\/index/],
  GetRevision: [page, /path:www.releases\/1\/index/],
  ReadRevision: [{ ...page, revision: 1n }],
  DiffRevisions: [{ ...page, baseRevision: 1n }, /-welcome.*\+defaced/],
  VerifyStore: [{ ...site, dryRun: true }, /path:www.releases\/1\/index/],
  PinRevision: [{ ...page, revision: 1n, pinned: true }, /path:www.releases\/1\/index/],
  ListSnapshots: [site, /name:good/],
  PurgeRevisions: [{ ...site, recursive: true, keepLive: true, dryRun: true }, /does not reach the deployed files/],
  WriteFile: [{ ...page, data }],
  WriteFiles: [{ write: { ...page, data, options: { requestId: "one" } } }],
  UploadFile: [[part("header", { ...page, sizeBytes: 1n }), part("chunk", { data })]],
  AppendFile: [{ ...page, data }],
  PatchFile: [{ ...page, edits: [{ data }] }],
  DeleteFile: [page],
  MoveFile: [{ ...page, targetPath: "moved" }],
  CopyFile: [{ ...page, targetPath: "copied" }],
  MakeDirectory: [{ path: "www/new" }],
  MakeLink: [{ path: "www/new", target: data }],
  AdoptFile: [{ directory: "www", name: Buffer.from("cafe\u0301") }],
  SetAttributes: [{ ...page, mode: 0o600 }],
  ExecuteTransaction: [removal],
  ChangeTree: [[part("header", { operationCount: 1n }), part("operations", removal), part("commit")]],
  StartTreeJob: [{ path: "www/in", action: TreeJobAction.DELETE }],
  ImportTree: [
    [
      part("header", { path: "www/in" }),
      part("chunk", { data: archive }),
      part("trailer", { sizeBytes: BigInt(archive.length), sha256: hash("sha256", archive, "buffer") }),
    ],
  ],
  RollbackFile: [{ ...page, revision: 1n }, /path:www.releases\/1\/index/],
  UndeleteFile: [{ path: "www/prices" }, /path:www.releases\/1\/prices/],
  ApplyRetention: [
    { ...site, dryRun: true, policies: [{ path: "www.releases", keepLast: 1 }] },
    /revisionsRemoved:[1-9]/,
  ],
  SetRetention: [{ policies: [{ ...site, keepLast: 2 }] }, /give a policy to www.releases/],
  CreateSnapshot: [{ ...site, name: "bad" }, /path:www.releases\/1/],
  StartRestore: [{ ...site, dryRun: true, point: { case: "asOfTime", value: timestampNow() } }, /path:www.releases\/1/],
  StartCapture: [site, /path:www.releases\/1/],
  SetCaptureSchedule: [{ path: "www/in", interval: { seconds: 3_600n } }, /path:www\/in/],
  ListCaptureSchedules: [{ coveragePath: "www/in" }, /coverage:.*www.releases\/1\/in/],
  DeleteCaptureSchedule: [{ path: "www/in" }],
  AcquireLock: [{ targets: [page] }],
  ListLocks: [site],
  WatchLocks: [site],
  ListAuditEvents: [{ ...site, method: "WriteFile" }],
};

const METHODS = SERVICES.flatMap(({ methods }) => methods);

/** The status and all messages as one line, with bytes as text and without quotation marks. */
async function answerOf(method: DescMethod, sent: object[]): Promise<string> {
  const isWatch = rowOf(method).traffic === "watch";
  const call = ask(method, ...sent.map((each) => create(method.input, each as never)));
  const { code, message, messages } = await raw.send(call, isWatch ? { deadlineMs: 2_000 } : {});
  // A job gives its answer in its events.
  const { restoreId } = (messages[0] ?? {}) as { restoreId?: string };
  const job = restoreId ? await raw.send(ask(RecoveryService.method.watchRestore, { restoreId })) : undefined;
  const text = JSON.stringify([messages, job?.messages], function (key, value) {
    if (this[key] instanceof Uint8Array) return Buffer.from(this[key]).toString().replaceAll("\0", "");
    return key === "$typeName" ? undefined : typeof value === "bigint" ? Number(value) : value;
  });
  return `${isWatch && code === "DEADLINE_EXCEEDED" ? "OK" : code} ${message} ${text.replaceAll('"', "")}`;
}

test("exactly the RPCs without a path say so in their rows", () => {
  const hasPath = ({ fields }: DescMessage): boolean =>
    fields.some(({ name, message }) => (message ? hasPath(message) : /^(.*paths?|directory)$/.test(name)));
  for (const method of METHODS) assert.equal(rowOf(method).deployed !== "none", hasPath(method.input), method.name);
});

for (const [rpc, [sent, shows]] of Object.entries(CALLS)) {
  const method = METHODS.find(({ name }) => name === rpc)!;
  const { deployed } = rowOf(method);
  test(`${rpc}: ${deployed}`, async () => {
    writeFileSync(`${RELEASE}/index`, "defaced");
    rmSync(`${RELEASE}/prices`, { force: true });
    const answer = await answerOf(method, [sent].flat());
    if (deployed === "link") {
      assert.match(answer, /leads through, a sym/);
      assert.deepEqual(readdirSync(RELEASE, { recursive: true }).sort(), ["in", "in/about", "index"]);
      return assert.equal(readFileSync(`${RELEASE}/index`, "utf8"), "defaced");
    }
    assert.match(answer, /^OK/);
    if (deployed === "name") return assert.doesNotMatch(answer, /releases/);
    assert.match(answer, shows ?? assert.fail("the call must show what it has found in the release"));
    if (deployed === "follow" || deployed === "opt-in") assert.doesNotMatch(answer, /\bpath:www.releases/);
  });
}
