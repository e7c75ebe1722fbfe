import assert from "node:assert/strict";
import { test } from "node:test";
import { create, type DescField, type DescMessage, toJsonString } from "@bufbuild/protobuf";
import { type ReflectMessage, reflect } from "@bufbuild/protobuf/reflect";
import { LockScope } from "#gen/lock_service_pb.js";
import { type Need, RPC_TABLE } from "../../services/access/rpc-table.js";
import { rowOf } from "../../services/api/grpc/rights.js";
import { SERVICES } from "../../services/api/grpc/services.js";

const METHODS = SERVICES.flatMap((service) => service.methods);

/** Fields that could lead past a policy. */
const isPath = ({ name }: DescField): boolean => /^(path|.*_path|directory)$/.test(name);
const isHandle = ({ name }: DescField): boolean => /^(.*_id|.*_token|cursor|changed_since)$/.test(name);

/** Messages of `schema` in which one text field each is set, wherever in it that field lies. */
function* withEach(schema: DescMessage, value: string): Generator<{ field: DescField; message: ReflectMessage }> {
  for (const field of schema.fields) {
    if (field.fieldKind === "scalar" && typeof field.scalar === "number" && (isPath(field) || isHandle(field))) {
      const message = reflect(schema, create(schema));
      message.set(field, value);
      yield { field, message };
    }
    if (field.fieldKind === "list" && field.listKind === "scalar" && field.name.endsWith("_tokens")) {
      const message = reflect(schema, create(schema));
      message.get(field).add(value);
      yield { field, message };
    }
    const inner = field.message;
    if (!inner || inner.typeName.startsWith("google.")) continue;
    for (const below of withEach(inner, value)) {
      const message = reflect(schema, create(schema));
      if (field.fieldKind === "list") message.get(field).add(below.message);
      else message.set(field, below.message);
      yield { field: below.field, message };
    }
  }
}

test("each RPC has a row, and each row an RPC", () => {
  assert.deepEqual(Object.keys(RPC_TABLE).sort(), METHODS.map(({ name }) => name).sort());
});

for (const method of METHODS)
  test(`${method.name}: the row covers each path, id and token of a request`, () => {
    const row = rowOf(method);
    assert(row);
    const isForAdministrators = row.needs(create(method.input)).some(({ action }) => action === "administer");
    if (isForAdministrators) return;
    const seen = new Set<string>();
    for (const { field, message } of withEach(method.input, "probe/it")) {
      seen.add(field.name);
      if (field.name in row.uses) continue;
      assert(isPath(field), `${field.name} has no use in the row`);
      const needs = row.needs(message.message);
      const text = toJsonString(method.input, message.message);
      assert(
        needs.some(({ path }) => path.startsWith("probe/it")),
        `nothing is needed for ${field.name} in ${text}`,
      );
    }
    for (const name of Object.keys(row.uses)) assert(seen.has(name), `the request has no field ${name}`);
  });

const show = ({ action, path, field, extent }: Need): string => `${action} ${extent} ${path} (${field})`;
const needsOf = (rpc: string, init: Record<string, unknown>): string[] => {
  const method = METHODS.find(({ name }) => name === rpc);
  assert(method);
  return rowOf(method)?.needs(create(method.input, init)).map(show) ?? [];
};

test("what is needed depends on the request", () => {
  assert.deepEqual(needsOf("ReadFiles", { paths: ["a", "b"] }), ["read path a (paths[0])", "read path b (paths[1])"]);
  assert.deepEqual(needsOf("ReadFiles", { tree: "" }), ["read path  (tree)"]);
  assert.deepEqual(needsOf("DeleteFile", { path: "a", recursive: true }), ["delete tree a (path)"]);
  assert.deepEqual(needsOf("MoveFile", { path: "a", targetPath: "b" }), [
    "read path a (path)",
    "delete path a (path)",
    "write path b (target_path)",
  ]);
  assert.deepEqual(needsOf("PinRevision", { path: "a", pinned: true }), ["restore path a (path)"]);
  assert.deepEqual(needsOf("PinRevision", { path: "a" }), ["delete path a (path)"]);
  assert.deepEqual(needsOf("StartRestore", { path: "a", tree: true, deleteExtra: true }), [
    "read tree a (path)",
    "restore tree a (path)",
    "delete path a (path)",
  ]);
  assert.deepEqual(needsOf("StartRestore", { path: "a", targetPath: "b" }), [
    "read path a (path)",
    "write path b (target_path)",
  ]);
  assert.deepEqual(needsOf("AcquireLock", { targets: [{ path: "a" }, { path: "", scope: LockScope.SUBTREE }] }), [
    "lock path a (targets[0].path)",
    "lock tree  (targets[1].path)",
  ]);
  assert.deepEqual(needsOf("AdoptFile", { directory: "d", name: Buffer.from("cafe\u0301") }), [
    "read tree d/cafe�CC81� (directory)",
    "delete tree d/cafe�CC81� (directory)",
    "write tree d/caf\u00e9 (target_name)",
  ]);
  const operations = [
    { path: "a" },
    { path: "b", action: { case: "move", value: { targetPath: "c" } } },
    { path: "d", action: { case: "rollback", value: { revision: 1n } } },
  ];
  assert.deepEqual(needsOf("ExecuteTransaction", { operations }), [
    "read path a (operations[0].path)",
    "read path b (operations[1].path)",
    "delete path b (operations[1].path)",
    "write path c (operations[1].move.target_path)",
    "restore path d (operations[2].path)",
  ]);
});
