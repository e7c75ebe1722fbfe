import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import {
  DeleteFileRequestSchema,
  FileOpsService,
  UploadFileRequestSchema,
  WriteFileRequestSchema,
} from "#gen/file_ops_service_pb.js";
import { NO_NAME } from "../../services/access/caller.js";
import { readPolicyRules } from "../../services/access/policy-rules.js";
import { Policies } from "../../services/access/policy-set.js";
import { CallerRights } from "../../services/api/grpc/rights.js";
import { shownError } from "../../services/api/grpc/shown.js";
import { Mutations } from "../../services/api/mutations.js";
import {
  AccessDeniedError,
  AlreadyExistsError,
  ContentRejectedError,
  EntryNotNamedError,
  LockTimeoutError,
  type SafeOperationError,
} from "../../services/errors/index.js";
import { errorOf, storedError } from "../../services/jobs/stored-error.js";

const permit = (action: string, place: string, when = "") =>
  `permit (principal, action == Safefile::Action::"${action}", resource in Safefile::Path::"${place}") ${when};`;
const rightsBy = (rules: string, method: "uploadFile" | "deleteFile" | "writeFile") => {
  const policies = Policies.of(rules, "main");
  return { policies, rights: new CallerRights(policies, NO_NAME, FileOpsService.method[method]) };
};

test("a change whose right was taken away while its bytes arrived is not submitted", async () => {
  const { policies, rights } = rightsBy(permit("write", "a"), "uploadFile");
  rights.admit(create(UploadFileRequestSchema, { part: { case: "header", value: { path: "a/f" } } }));
  rights.admit(create(UploadFileRequestSchema, { part: { case: "chunk", value: {} } }));
  const submitted: string[] = [];
  const submit = async () => ({ receipt: { operation: submitted.push("one") } }) as never;
  const none = {} as never;
  const mutations = new Mutations(
    "main",
    none,
    { submit, carryPolicies: none },
    none,
    none,
    { refusal: () => undefined },
    none,
    none,
  );
  const context = {
    caller: NO_NAME,
    rights,
    signal: new AbortController().signal,
    traceId: "",
    spanId: "",
    facts: new Map(),
  };
  const finish = () => mutations.finish({ intents: [] }, { validateOnly: false } as never, context);
  await finish();
  policies.replace(readPolicyRules(permit("write", "b"), "main"));
  await assert.rejects(finish(), AccessDeniedError);
  assert.equal(submitted.length, 1);
});

test("a content rule quotes no content that its caller has neither sent nor may read", async () => {
  const { rights } = rightsBy(permit("write", "a"), "writeFile");
  const submit = () =>
    Promise.reject(new ContentRejectedError({ path: "a", rule: "r", check: "schema", problem: "zebra" }));
  const none = {} as never;
  const mutations = new Mutations(
    "main",
    none,
    { submit, carryPolicies: none },
    none,
    none,
    { refusal: () => undefined },
    none,
    none,
  );
  for (const kind of ["WRITE", "APPEND", "ROLLBACK", "ATTRIBUTES"]) {
    const change = { intents: [{ path: "a", kind }] } as never;
    await assert.rejects(
      mutations.finish(change, none, { caller: NO_NAME, rights } as never),
      kind === "WRITE" ? /zebra/ : /details need the right to read/,
    );
  }
});

test("labels of a request count where a rule asks for them", () => {
  const { rights } = rightsBy(permit("write", "a", `when { context.labels.contains("ticket=7") }`), "writeFile");
  const write = (labels: Record<string, string>) =>
    create(WriteFileRequestSchema, { path: "a/f", options: { labels } });
  assert.throws(() => rights.forOneOfMany().admit(write({ ticket: "8" })), AccessDeniedError);
  rights.forOneOfMany().admit(write({ ticket: "7" }));
});

test("errors name no path that the caller has neither sent nor may read, nor who holds one", () => {
  const { rights } = rightsBy(`${permit("delete", "a")} ${permit("read", "a/open")}`, "deleteFile");
  rights.admit(create(DeleteFileRequestSchema, { path: "a", recursive: true }));
  const shown = (error: SafeOperationError) => {
    const { reason, status, message, metadata } = shownError(error, rights);
    assert.deepEqual([reason, status], [error.reason, error.status]);
    return JSON.stringify([message, metadata]);
  };
  assert.doesNotMatch(shown(new AlreadyExistsError({ path: "a/zebra" })), /zebra/);
  assert.match(shown(new AlreadyExistsError({ path: "a/open/zebra" })), /zebra/);
  assert.doesNotMatch(shown(new EntryNotNamedError({ path: "a", name: "zebra", problem: "is odd" })), /zebra/);
  assert.doesNotMatch(shown(new LockTimeoutError({ path: "a", waitedMs: 5, holder: "zebra" })), /zebra/);
  assert.match(shown(new LockTimeoutError({ path: "a", waitedMs: 5, holder: "zebra" })), /a was busy for 5 ms/);
});

test("the error of a call or job names the lock in its way only if the caller may read the lock's path", () => {
  const { rights } = rightsBy(`${permit("delete", "a")} ${permit("read", "a/open")}`, "deleteFile");
  rights.admit(create(DeleteFileRequestSchema, { path: "a/open", recursive: true }));
  for (const path of ["/", "a", "a/open"]) {
    const error = new LockTimeoutError({ path: "a/open/f", waitedMs: 5, holder: "zebra", lock: { id: "zebra", path } });
    for (const each of [error, errorOf(storedError(error))]) {
      const { message, metadata } = shownError(each, rights);
      assert.equal(/zebra/.test(JSON.stringify([message, metadata])), path === "a/open", path);
    }
  }
});
