/** A client with stubs from the first released proto. Everything it knows must keep working. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { JsonObject } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { at, call, data, world } from "./first-client.js";

test("a client of the first version writes, describes, lists and reads files", async () => {
  const [written] = await call("FileOpsService", "WriteFile", { path: "old/a", data: data("one"), mode: 0o600 });
  assert.equal(at(written, "result", "revision", "revision"), "1");
  const [stat] = await call("FileOpsService", "StatFile", { path: "old/a" });
  assert.equal(at(stat, "file", "sizeBytes"), "3");
  const [list] = await call("FileOpsService", "ListFiles", { path: "old" });
  assert.equal(at(list, "files", "0", "path"), "old/a");
  const [header, chunk, trailer] = await call("FileOpsService", "ReadFile", { path: "old/a" });
  assert.equal(at(header, "header", "file", "etag"), at(stat, "file", "etag"));
  assert.equal(at(chunk, "chunk", "data"), data("one"));
  assert.equal(at(trailer, "trailer", "sizeBytes"), "3");
});

test("a client of the first version uploads a file of a known size", async () => {
  const parts: JsonObject[] = [
    { header: { path: "old/up", sizeBytes: "12", options: { requestId: "old:upload" } } },
    { chunk: { data: data("first "), offset: "0" } },
    { chunk: { data: data("second"), offset: "6" } },
  ];
  const [uploaded] = await call("FileOpsService", "UploadFile", ...parts);
  assert.equal(at(uploaded, "result", "file", "sizeBytes"), "12");
  assert.equal(at(uploaded, "result", "requestId"), "old:upload");
});

test("a client of the first version reads revisions, also of newer kinds, and rolls back", async () => {
  await call("FileOpsService", "WriteFile", { path: "old/r", data: data("one") });
  // A kind that was added later, for which the old stub has no name.
  await world.client.append("old/r", Buffer.from("two"));
  const [listed] = await call("RecoveryService", "ListRevisions", { path: "old/r" });
  assert.equal(at(listed, "revisions", "0", "revision"), "2");
  const [, chunk] = await call("RecoveryService", "ReadRevision", { path: "old/r", revision: "1" });
  assert.equal(at(chunk, "chunk", "data"), data("one"));
  const [back] = await call("RecoveryService", "RollbackFile", { path: "old/r", revision: "1" });
  assert.equal(at(back, "result", "revision", "revision"), "3");
  const [removed] = await call("FileOpsService", "DeleteFile", { path: "old/r" });
  assert.equal(at(removed, "result", "backupRevision"), "3");
});

test("a client of the first version restores a tree and watches the restore to its end", async () => {
  const [written] = await call("FileOpsService", "WriteFile", { path: "old/t/a", data: data("one") });
  await call("FileOpsService", "WriteFile", { path: "old/t/a", data: data("two") });
  const asOfOperation = at(written, "result", "operationId") as string;
  const [started] = await call("RecoveryService", "StartRestore", { path: "old/t", tree: true, asOfOperation });
  const events = await call("RecoveryService", "WatchRestore", { restoreId: at(started, "restoreId") as string });
  assert.equal(at(events.at(-1), "progress", "state"), "RESTORE_STATE_SUCCEEDED");
});

test("a client of the first version gets the error codes that it knows", async () => {
  const codeOf = (name: string, request: JsonObject) =>
    call("FileOpsService", name, request).then(
      () => "OK",
      (error: grpc.ServiceError) => grpc.status[error.code],
    );
  await call("FileOpsService", "WriteFile", { path: "old/e", data: data("one") });
  const late = { path: "old/e", data: data("two"), options: { precondition: { etag: '"other"' } } };
  assert.equal(await codeOf("WriteFile", late), "ABORTED");
  assert.equal(await codeOf("StatFile", { path: "old/missing" }), "NOT_FOUND");
  assert.equal(await codeOf("WriteFile", { path: "../e", data: data("x") }), "INVALID_ARGUMENT");
});
