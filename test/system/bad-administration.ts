/** Bad fields in calls for the audit trail, incidents, events and drains. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { DrainReplicaRequestSchema, EventSeverity } from "#gen/admin_service_pb.js";
import { ask } from "../support/raw.js";
import { admin, type BadCase, invalid, recovery, token, wait } from "./bad-case.js";

const incidents = (pageToken: string, unresolvedOnly = false) =>
  ask(recovery.listIncidents, { pageToken, unresolvedOnly });
const page = `0 ${"1".padStart(16, "0")}.01JZZZZZZZZZZZZZZZZZZZZZZZ`;
const events = (resumeToken: string) => ask(admin.watchEvents, { resumeToken });
/** A drain for a test to make invalid: a valid one would stop the replica that all tests share. */
const drain = (request: MessageInitShape<typeof DrainReplicaRequestSchema>) =>
  ask(admin.drainReplica, { reason: "a test", ...request });

export const BAD_ADMINISTRATION: BadCase[] = [
  ...(
    [
      ["a page_size below zero", { pageSize: -1 }, "page_size"],
      ["a page_token that is no place", { pageToken: token("a.txt") }, "page_token"],
      ["a page_token of another filter", { pageToken: token("00000000 1 01JZZZZZZZZZZZZZZZZZZZZZZZ 1") }, "page_token"],
      ["a misspelled method", { method: "writefile" }, "method"],
      ["a time before 1970", { startTime: { seconds: -1n } }, "start_time"],
      ["an end before the start", { startTime: { seconds: 2n }, endTime: { seconds: 1n } }, "end_time"],
    ] as const
  ).map(([what, request, field]) => invalid("ListAuditEvents")(what, ask(admin.listAuditEvents, request), field)),
  invalid("VerifyAudit")("what is no anchor", ask(admin.verifyAudit, { anchors: ["../x.1:00"] }), "anchors[0]"),
  ...(
    [
      ["a page_size below zero", ask(recovery.listIncidents, { pageSize: -1 }), "page_size"],
      ["a page_token out of the air", incidents("!!!"), "page_token"],
      ["a page_token that is no place", incidents(token("a.txt")), "page_token"],
      ["a page_token with padding", incidents(`${token(page)}=`), "page_token"],
      ["a page_token of another filter", incidents(token(page), true), "page_token"],
    ] as const
  ).map(([what, call, field]) => invalid("ListIncidents")(what, call, field)),
  ...(
    [
      ["a severity_min to come", ask(admin.watchEvents, { severityMin: 9 as EventSeverity }), "severity_min"],
      ["a resume_token out of the air", events("!!!"), "resume_token"],
      ["a resume_token that is no place", events(token("a.txt")), "resume_token"],
      ["a resume_token of another version", events(token("v2 1700000000000")), "resume_token"],
      ["a resume_token with no place in the trail", events(token("v1 0|0 ../x.1.1")), "resume_token"],
      ["a resume_token of no time", events(token("v1 -1")), "resume_token"],
    ] as const
  ).map(([what, call, field]) => invalid("WatchEvents")(what, call, field)),
  ...(
    [
      ["another replica", drain({ incarnation: "01JZZZZZZZZZZZZZZZZZZZZZZZ" }), "incarnation"],
      ["what is no replica", drain({ incarnation: "../x" }), "incarnation"],
      ["no reason", drain({ reason: "" }), "reason"],
      ["a reason of 513 characters", drain({ reason: "x".repeat(513) }), "reason"],
      ["a drain_wait below zero", drain({ drainWait: wait(-1) }), "drain_wait"],
      ["a drain_wait just below zero", drain({ drainWait: wait(0, -1) }), "drain_wait"],
      ["a drain_wait above the limit", drain({ drainWait: wait(3_600) }), "drain_wait"],
      ["a request_id of 129 characters", drain({ requestId: "x".repeat(129) }), "request_id"],
      ["a request_id with a space", drain({ requestId: "a b" }), "request_id"],
    ] as const
  ).map(([what, call, field]) => invalid("DrainReplica")(what, call, field)),
];
