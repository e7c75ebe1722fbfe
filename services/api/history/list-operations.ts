import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { RevisionKind } from "#gen/common_pb.js";
import { KindCountSchema, type LoggedOperation, LoggedOperationSchema } from "#gen/history_service_pb.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import { Receipts } from "../../past/receipts.js";
import { TreeLog, type TreeLogEntry } from "../../past/tree-log.js";
import { restoreIdIn } from "../../restore/job.js";
import type { ApiDependencies } from "../dependencies.js";
import { everDeployed } from "../deployed/former-link.js";
import { ANSWER_BYTES_MAX, AnswerBudget } from "../grpc/answer-size.js";
import { canonicalDirectory, checkPageSize, checkVolume } from "../grpc/fields.js";
import { toRevision } from "../grpc/messages.js";
import { refuseToken } from "../grpc/page-token.js";
import type { Rights } from "../grpc/rights.js";
import type { Handler } from "../grpc/services.js";
import { markPinned } from "../recovery/pins.js";
import { fromToken, toToken } from "./page.js";

/** A page token: the time and id of the last operation. */
const TOKEN = /^(-?\d{1,16}) (\S*)$/;
const DAMAGED =
  "A part of the store is damaged, so operations may be missing here. Have an administrator run `safefile verify`.";

export function listOperations(on: ApiDependencies): Handler<"listOperations"> {
  const { volumeName, past, history } = on;
  const receipts = new Receipts(past.archive);
  return async (request, context) => {
    checkVolume(request.volume, volumeName);
    const tree = canonicalDirectory(request.path);
    const log = new TreeLog(past, receipts, tree, context, (await everDeployed(on, tree))?.link);
    const [timeMs, operation] = fromToken(request.pageToken, TOKEN) ?? [];
    if (operation && !isOperationId(operation)) refuseToken();
    const after = timeMs ? { timeMs: Number(timeMs), operation: (operation || undefined) as OperationId } : undefined;
    const shown = (logged: TreeLogEntry) => toLogged(volumeName, logged, context.rights);
    // Fill only a quarter of the maximum response size, because entries can grow after `fits` has measured them.
    // `log.page` merges all operations of one capture (a scan that records a tree) into the first one's entry.
    const budget = new AnswerBudget(ANSWER_BYTES_MAX / 4);
    const fits = (logged: TreeLogEntry) => budget.takes(LoggedOperationSchema, shown(logged));
    const { entries, next } = await log.page(after, checkPageSize(request.pageSize), fits);
    const operations = entries.map(shown);
    await markPinned(
      history,
      operations.flatMap(({ revisions }) => revisions),
    );
    return {
      operations,
      nextPageToken: next ? toToken([Math.trunc(next.timeMs), next.operation ?? ""]) : "",
      warning: log.hasMetDamage ? DAMAGED : "",
    };
  };
}

function toLogged(volume: string, logged: TreeLogEntry, rights: Rights): LoggedOperation {
  const kinds = [...logged.kinds].sort(([, left], [, right]) => right - left);
  return create(LoggedOperationSchema, {
    operationId: logged.operation,
    createTime: timestampFromMs(logged.timeMs),
    ...(logged.capture === undefined ? { identity: logged.identity } : { capturedBy: logged.identity }),
    labels: { ...logged.labels },
    capture: logged.capture !== undefined,
    restoreId: restoreIdIn(logged.revisions[0]?.record.requestId ?? ""),
    paths: BigInt(kinds.reduce((sum, [, paths]) => sum + paths, 0)),
    kinds: kinds.map(([kind, paths]) => create(KindCountSchema, { kind: RevisionKind[kind], paths: BigInt(paths) })),
    revisions: logged.revisions.map((info) => toRevision(volume, info, rights)),
  });
}
