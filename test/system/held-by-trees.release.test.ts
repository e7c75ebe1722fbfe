/** Calls about a large tree leave the event loop to other callers. SAFEFILE_TEST_FILES sets its size, up to 250,000. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { after, test } from "node:test";
import type { DescMethod, MessageInitShape } from "@bufbuild/protobuf";
import { timestampNow } from "@bufbuild/protobuf/wkt";
import {
  CaptureService,
  FileOpsService,
  HistoryService,
  RecoveryService,
  SafefileClient,
  TreeService,
} from "@safefile/client";
import { run } from "../restore/jobs.js";
import { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import { many, startHeld } from "./held.js";

const FILES = Number(process.env.SAFEFILE_TEST_FILES ?? 100_000);
const cleanup = Cleanup.of({ after });
const { replica, caller, sharing } = await startHeld(cleanup);
const client = cleanup.closing(new SafefileClient({ address: replica.address, token: "a" }));
const check = (name: string, work: () => Promise<unknown>) => test(name, { timeout: 1_800_000 }, sharing(work));

async function send<M extends DescMethod>(method: M, ...requests: MessageInitShape<M["input"]>[]): Promise<void> {
  const { code, message } = await caller.raw.send(ask(method, ...requests), { deadlineMs: 1_800_000 });
  assert.equal(code, "OK", message);
}

check("a transaction that fills one directory", () => {
  const action = { case: "write", value: { sha256: hash("sha256", "", "buffer") } } as const;
  const operations = many(FILES, (at) => ({ path: `tree/${(at * 7_919) % FILES}`, action }));
  const parts = many(Math.ceil(FILES / 40_000), () => ({ operations: operations.splice(0, 40_000) }));
  return send(
    TreeService.method.changeTree,
    { part: { case: "header", value: { operationCount: BigInt(FILES) } } },
    ...parts.map((value) => ({ part: { case: "operations" as const, value } })),
    { part: { case: "commit", value: {} } },
  );
});
check("its listing", () => send(FileOpsService.method.listFiles, { path: "tree", pageSize: 1_000 }));
check("its status", () => send(CaptureService.method.getStatus, { path: "tree" }));
check("its usage", () => send(HistoryService.method.getUsage, { path: "tree", depth: 1, all: true }));
check("its log", () => send(HistoryService.method.listOperations, { path: "tree" }));
check("its past", () =>
  send(HistoryService.method.listPast, { path: "tree", point: { kind: { case: "time", value: timestampNow() } } }),
);
check("its export", () => send(RecoveryService.method.exportTree, { path: "tree" }));
check("the plan of its restore", () =>
  run(client, {
    path: "tree",
    tree: true,
    targetPath: "copy",
    dryRun: true,
    point: { case: "asOfTime", value: timestampNow() },
  }),
);
