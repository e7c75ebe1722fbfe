import assert from "node:assert/strict";
import { after, test } from "node:test";
import { type DescField, type DescMessage, type DescMethod, fromJson, type JsonObject } from "@bufbuild/protobuf";
import { status } from "@grpc/grpc-js";
import type { WriteFilesResponse } from "#gen/file_ops_service_pb.js";
import { SERVICES } from "../../services/api/grpc/services.js";
import { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import { type Caller, Guarded } from "./guarded.js";

/** Nothing but the field under test can be the reason why `denied` is refused. */
const RULES = `
permit (principal, action, resource);
forbid (principal == Safefile::Identity::"token:denied", action == Safefile::Action::"administer", resource);
forbid (principal == Safefile::Identity::"token:denied", action, resource in Safefile::Path::"café/a");`;
const CLOSED = "café/a";
const SPELLINGS = [
  "café//a",
  "café/a/",
  "/café/a",
  "./café/a",
  "café/./a",
  "b/../café/a",
  "cafe\u0301/a",
  "café/\u200ba",
  "café/a\0",
];
/** Their path only narrows an answer, which leaves out what the caller may not read. */
const FILTERS = ["ListLocks", "WatchLocks", "ListSnapshots", "ListCaptureSchedules"];

const cleanup = Cleanup.of({ after });
const guarded = await Guarded.prepare(cleanup, RULES, { allowed: [], denied: [] });
const replica = await guarded.start();
const allowed = guarded.as(replica, "allowed");
const denied = guarded.as(replica, "denied");
const unknown = guarded.as(replica, "unknown");

const isPath = ({ name, message }: DescField): boolean => !message && /^(path|.*_path|directory)$/.test(name);

/** The way to each field that carries a path, however deep it lies. */
const waysIn = (schema: DescMessage): DescField[][] =>
  schema.fields.flatMap((field) =>
    isPath(field) ? [[field]] : field.message ? waysIn(field.message).map((way) => [field, ...way]) : [],
  );

/** A request with `path` at the end of the way, and a permitted path in all fields beside it. */
function requestOf([field, ...below]: readonly DescField[], path: string): JsonObject {
  const { parent, name, fieldKind } = field!;
  const value = below.length > 0 ? requestOf(below, path) : path;
  return {
    ...Object.fromEntries(parent.fields.filter(isPath).map((each) => [each.name, `open/${each.name}`])),
    ...(parent.field.options && { options: { request_id: crypto.randomUUID() } }),
    [name]: fieldKind === "list" ? [value] : value,
  };
}

async function endOf({ raw }: Caller, method: DescMethod, request: JsonObject, deadlineMs?: number): Promise<string> {
  const requests = [...(method.name === "ChangeTree" ? [{ header: { operation_count: 1 } }] : []), request];
  const { code, message, messages } = await raw.send(
    ask(method, ...requests.map((each) => fromJson(method.input, each))),
    { deadlineMs },
  );
  // WriteFiles refuses each write by itself.
  const { answer } = (messages[0] ?? {}) as Partial<WriteFilesResponse>;
  return answer?.case === "error" ? `${status[answer.value.code]} ${answer.value.message}` : `${code} ${message}`;
}

for (const method of SERVICES.flatMap(({ methods }) => methods))
  for (const way of waysIn(method.input))
    test(`I13: ${method.name}, ${way.map(({ name }) => name).join(".")}: each caller, each spelling`, async () => {
      const end = (caller: Caller, path: string, ms?: number) => endOf(caller, method, requestOf(way, path), ms);
      for (const path of [CLOSED, ...SPELLINGS]) assert.match(await end(unknown, path), /^UNAUTHENTICATED/, path);
      // Watches end only by their deadline.
      const permitted = await end(allowed, CLOSED, method.name.startsWith("Watch") ? 500 : undefined);
      assert.doesNotMatch(permitted, /^(PERMISSION_DENIED|UNAUTHENTICATED|INTERNAL)/);
      if (!FILTERS.includes(method.name)) assert.match(await end(denied, CLOSED), /^PERMISSION_DENIED/);
      for (const path of SPELLINGS) {
        assert.match(await end(allowed, path), /^INVALID_ARGUMENT The path in/, path);
        assert.match(await end(denied, path), /^(INVALID_ARGUMENT The path in|PERMISSION_DENIED)/, path);
      }
    });
