/** Bad fields in calls for revisions and restores. */
import { OverwritePolicy } from "#gen/recovery_service_pb.js";
import { ask } from "../support/raw.js";
import { type BadCase, invalid, labels, now, other, recovery, restore, token } from "./bad-case.js";

const revisions = invalid("ListRevisions");
const revision = invalid("ReadRevision");
const rollback = invalid("RollbackFile");

const paged = (pageToken: string) => ask(recovery.listRevisions, { path: "a.txt", pageToken });
const rereading = (range: object) => ask(recovery.readRevision, { path: "a.txt", revision: 1n, ...range });
const back = (path: string, to: bigint) => ask(recovery.rollbackFile, { path, revision: to });

export const BAD_REVISIONS: BadCase[] = [
  other("ListRevisions")(
    "a path without history",
    ask(recovery.listRevisions, { path: "none" }),
    "NOT_FOUND",
    "PATH_NOT_FOUND",
  ),
  revisions("a page_size below zero", ask(recovery.listRevisions, { path: "a.txt", pageSize: -1 }), "page_size"),
  revisions("a page_token out of the air", paged("!!!"), "page_token"),
  revisions("a page_token that is no number", paged(token("a.txt")), "page_token"),
  revisions("a page_token below zero", paged(token("-1")), "page_token"),
  revision("a revision below zero", rereading({ revision: -1n }), "revision"),
  revision("an offset below zero", rereading({ offset: -1n }), "offset"),
  revision("a limit below zero", rereading({ limit: -1n }), "limit"),
  revision("a delete", ask(recovery.readRevision, { path: "gone.txt", revision: 2n }), "revision"),
  revision("the newest, which is a delete", ask(recovery.readRevision, { path: "gone.txt" }), "revision"),
  other("ReadRevision")("no such revision", rereading({ revision: 99n }), "NOT_FOUND", "BACKUP_VERSION"),
  rollback("revision zero", back("a.txt", 0n), "revision"),
  rollback("a revision below zero", back("a.txt", -1n), "revision"),
  rollback("a delete", back("gone.txt", 2n), "revision"),
  other("RollbackFile")("no such revision", back("a.txt", 99n), "NOT_FOUND", "BACKUP_VERSION"),
  other("RollbackFile")("a path without history", back("none", 1n), "NOT_FOUND", "BACKUP_VERSION"),
];

const start = invalid("StartRestore");
const tree = { path: "dir", tree: true } as const;
const as = (operation: string) => ({ point: { case: "asOfOperation" as const, value: operation } });

export const BAD_RESTORES: BadCase[] = [
  start("no point", restore({ point: { case: undefined } }), "point"),
  start("a time in the future", restore({ point: { case: "asOfTime", value: now(3_600) } }), "as_of_time"),
  start("an operation that never was", restore(as("01JZZZZZZZZZZZZZZZZZZZZZZZ.1")), "as_of_operation"),
  start("an operation that is none", restore(as("yesterday")), "as_of_operation"),
  start("an operation without a name", restore(as("")), "as_of_operation"),
  start("a target below", restore({ ...tree, targetPath: "dir/copy" }), "target_path"),
  start("a target above", restore({ ...tree, path: "dir/deep", targetPath: "dir" }), "target_path"),
  start("the path itself as target", restore({ ...tree, targetPath: "dir" }), "target_path"),
  start("a target below the whole volume", restore({ path: "", tree: true, targetPath: "copy" }), "target_path"),
  start("delete_extra for one file", restore({ deleteExtra: true }), "delete_extra"),
  start(
    "delete_extra with NEVER",
    restore({ ...tree, deleteExtra: true, overwritePolicy: OverwritePolicy.NEVER }),
    "delete_extra",
  ),
  start("an overwrite_policy to come", restore({ overwritePolicy: 7 as OverwritePolicy }), "overwrite_policy"),
  start("include for one file", restore({ include: ["*"] }), "include"),
  start("exclude for one file", restore({ exclude: ["*"] }), "exclude"),
  ...(["include", "exclude"] as const).flatMap((field) => [
    start(`101 globs to ${field}`, restore({ ...tree, [field]: Array(101).fill("*") }), field),
    start(`an empty glob to ${field}`, restore({ ...tree, [field]: ["*", ""] }), field),
    start(`a glob of 1,025 characters to ${field}`, restore({ ...tree, [field]: ["x".repeat(1_025)] }), field),
  ]),
  start("a request_id of 129 characters", restore({ requestId: "x".repeat(129) }), "request_id"),
  start("a request_id with a space", restore({ requestId: "a b" }), "request_id"),
  start("a priority of 101", restore({ priority: 101 }), "priority"),
  start("17 labels", restore({ labels: labels(17) }), "labels"),
  other("WatchRestore")(
    "a restore that never was",
    ask(recovery.watchRestore, { restoreId: "01JZZZZZZZZZZZZZZZZZZZZZZZ.1" }),
    "NOT_FOUND",
    "RECOVERY_RESTORE",
  ),
  other("WatchRestore")("no name", ask(recovery.watchRestore, {}), "NOT_FOUND", "RECOVERY_RESTORE"),
  invalid("WatchRestore")("a cursor out of the air", ask(recovery.watchRestore, { cursor: "x" }), "cursor"),
];
