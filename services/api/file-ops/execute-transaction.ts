import { create } from "@bufbuild/protobuf";
import {
  type ExecuteTransactionRequest,
  type ExecuteTransactionResponse,
  ExecuteTransactionResponseSchema,
  type TransactionItem,
  TransactionItemSchema,
  type TransactionOperation,
} from "#gen/file_ops_service_pb.js";
import { forEachInSlices, inSlices, mapInSlices } from "../../model/async/event-loop.js";
import type { Content } from "../../model/content.js";
import type { Check, Intent } from "../../model/operation-request.js";
import { isConditional } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { unknownKind } from "../../model/unknown-kind.js";
import type { PastParts } from "../../past/dependencies.js";
import { withRecordedParents } from "../../restore/recorded-parents.js";
import type { ApiDependencies } from "../dependencies.js";
import { ANSWER_BYTES_MAX, sizeOf } from "../grpc/answer-size.js";
import type { CallContext } from "../grpc/call.js";
import {
  canonicalPath,
  checkMode,
  checkPosition,
  checkSha256,
  checkUpdateTime,
  checkVolume,
  fromOptions,
  fromPrecondition,
  refuse,
  sha256Of,
} from "../grpc/fields.js";
import { toMade } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";
import type { Mutations } from "../mutations.js";
import { fromAppend } from "./append-file.js";
import type { CopySources } from "./copies.js";
import { checkTarget, moveOf } from "./move-file.js";
import { fromEdits } from "./patch-file.js";
import { fromAttributes } from "./set-attributes.js";

const OPERATIONS_MAX = 1000;

/**
 * One operation of a transaction. `intents` are the changes that it makes, one per path. `checks` are its preconditions
 * on paths that it does not change.
 */
interface RequestedStep {
  readonly intents: readonly Intent[];
  readonly checks: readonly Check[];
  /** The path that the operation's item in the answer describes. */
  readonly path: FilePath;
}

/** Removes repeated checks: many copies of one file may state the same condition. */
function distinct(checks: readonly Check[]): Check[] {
  const key = ({ path, precondition: { etag, ifRevision } }: Check) => JSON.stringify([path, etag, ifRevision]);
  return [...new Map(checks.map((check) => [key(check), check])).values()];
}

/**
 * The steps that shrink an oversized response. Each drops some fields from a result item. The order is the one that the
 * API documents for the field `abridged`.
 */
const SPARED: readonly ((item: TransactionItem) => void)[] = [
  ({ revision }) => {
    if (revision) revision.labels = {};
  },
  ({ file }) => {
    if (file) file.xattrs = {};
  },
  ({ file, revision }) => {
    if (file && revision) [revision.volume, revision.path] = ["", ""];
  },
];

/**
 * Shrinks a response until it fits the default message limit of gRPC clients. Otherwise the caller could never learn
 * that the transaction committed, because each retry gets the same response. After the last step it always fits: each
 * of at most 1,000 items has only one path and about 500 other bytes.
 */
async function deliverable(response: ExecuteTransactionResponse): Promise<ExecuteTransactionResponse> {
  for (const spare of SPARED) {
    const schema = ExecuteTransactionResponseSchema;
    let sizeBytes = sizeOf(schema, { ...response, items: [] });
    await forEachInSlices(response.items, (item) => (sizeBytes += sizeOf(schema, create(schema, { items: [item] }))));
    if (sizeBytes <= ANSWER_BYTES_MAX) break;
    response.abridged = true;
    for (const item of response.items) spare(item);
  }
  return response;
}

/** Submits all operations of a transaction as one change, which commits as a whole or not at all (I17). */
export class ExecuteTransaction {
  constructor(
    private readonly mutations: Mutations,
    private readonly past: PastParts,
    private readonly copies: CopySources,
  ) {}

  async run(request: ExecuteTransactionRequest, context: CallContext) {
    checkVolume(request.volume, this.mutations.volumeName);
    const options = fromOptions(request.options, this.mutations.limits);
    if (isConditional(options.precondition))
      refuse("options.precondition", "must be unset: each operation has its own");
    const { operations } = request;
    if (operations.length === 0 || operations.length > OPERATIONS_MAX)
      refuse("operations", `must have 1 to ${OPERATIONS_MAX} entries`);
    using _held = this.mutations.hold(this.checkSize(operations), context);
    this.mutations.enter();
    const steps: RequestedStep[] = [];
    for await (const [at, operation] of inSlices(operations.entries()))
      steps.push(await this.read(operation, `operations[${at}]`));
    const intents = steps.flatMap((step) => step.intents);
    if (intents.length === 0) refuse("operations", "must contain at least one change");
    const checks = distinct(steps.flatMap((step) => step.checks));
    const [finished, closed] = await withRecordedParents(this.past, intents, (all) =>
      this.mutations.finish({ intents: all, checks }, options, context),
    );
    // The overall result describes no path, because each operation gets its own result item below.
    const overall = await this.mutations.resultOf(undefined, finished, context);
    const result = { ...overall, warnings: [...(overall.warnings ?? []), ...closed] };
    const { record } = finished.receipt;
    const items = await mapInSlices(steps, (step) => this.itemOf(step, record));
    return await deliverable(create(ExecuteTransactionResponseSchema, { result, items }));
  }

  private checkSize(operations: readonly TransactionOperation[]): number {
    const sizeBytes = operations.reduce((sum, { action }) => {
      if (action.case === "write" || action.case === "append") return sum + action.value.data.length;
      if (action.case === "patch") return action.value.edits.reduce((total, { data }) => total + data.length, sum);
      return sum;
    }, 0);
    const { writeBytesMax } = this.mutations.limits;
    if (sizeBytes > writeBytesMax) refuse("operations", `must have at most ${writeBytesMax} bytes of data together`);
    return sizeBytes;
  }

  private itemOf({ intents, path }: RequestedStep, record: OperationRecord | undefined): TransactionItem {
    const made = record && intents.length > 0 ? toMade(this.mutations.volumeName, record, path) : undefined;
    return create(TransactionItemSchema, made && { ...made });
  }

  private async read(
    { path: text, precondition, action }: TransactionOperation,
    field: string,
  ): Promise<RequestedStep> {
    const path = canonicalPath(text, `${field}.path`);
    const condition = fromPrecondition(precondition, `${field}.precondition`);
    const one = (asked: Omit<Intent, "path" | "precondition">): RequestedStep => ({
      intents: [{ ...asked, path, precondition: condition }],
      checks: [],
      path,
    });
    switch (action.case) {
      case "write": {
        const { data, sha256, keepRights } = action.value;
        const digest = sha256Of(data);
        checkSha256(sha256, digest, path, `${field}.write.sha256`);
        const mode = checkMode(action.value.mode, `${field}.write.mode`);
        const mtimeNs = checkUpdateTime(action.value.updateTime, `${field}.write.update_time`);
        const source = { from: "bytes" as const, bytes: data, sha256: digest };
        return one({ kind: "WRITE", source, mode, keepRights, mtimeNs, hasDigest: sha256.length > 0 });
      }
      case "append": {
        const { data, mode, keepRights } = action.value;
        return one({
          ...fromAppend(data, checkMode(mode, `${field}.append.mode`), `${field}.append.data`),
          keepRights,
        });
      }
      case "patch":
        return one(fromEdits(action.value, path, `${field}.patch.`));
      case "attributes":
        return one(fromAttributes(action.value, `${field}.attributes.`));
      case "delete":
        return one({ kind: "DELETE", source: undefined, mode: undefined });
      case "rollback":
        return one(await this.rollback(path, action.value.revision, `${field}.rollback.revision`));
      case "move": {
        const target = checkTarget(path, action.value.targetPath, `${field}.move.target_path`);
        const { overwrite } = action.value;
        const targetPrecondition = fromPrecondition(
          action.value.targetPrecondition,
          `${field}.move.target_precondition`,
        );
        return {
          intents: moveOf(path, target, { precondition: condition, targetPrecondition, overwrite }),
          checks: [],
          path: target,
        };
      }
      case "copy": {
        const { overwrite } = action.value;
        const target = checkTarget(path, action.value.targetPath, `${field}.copy.target_path`);
        const revision = checkPosition(action.value.revision, `${field}.copy.revision`);
        const source = this.copies.of(path, revision, condition);
        const targetPrecondition = fromPrecondition(
          action.value.targetPrecondition,
          `${field}.copy.target_precondition`,
        );
        const plain = { kind: "COPY" as const, mode: undefined, createOnly: !overwrite };
        return {
          intents: [{ ...plain, path: target, source, precondition: targetPrecondition }],
          checks: isConditional(condition) ? [{ path, precondition: condition }] : [],
          path: target,
        };
      }
      case undefined:
        return { intents: [], checks: [{ path, precondition: condition }], path };
      default:
        return unknownKind(action, "case");
    }
  }

  private async rollback(path: FilePath, wanted: bigint, field: string) {
    const revision = checkPosition(wanted, field);
    if (revision === 0) refuse(field, "must name the revision to go back to, from 1");
    // Validate the revision now, but load its content again when it is needed. Holding the contents of up to 1,000
    // rollbacks could exhaust memory (I14).
    const find = async (): Promise<Content> => {
      const { content } = await this.past.revisions.find(path, revision);
      return content ?? refuse(field, `${revision} has no content`, "content");
    };
    const { mode, sizeBytes } = await find();
    return { kind: "ROLLBACK" as const, source: { from: "revision" as const, path, revision, sizeBytes, find }, mode };
  }
}

export const executeTransaction = ({ mutations, past, copies }: ApiDependencies): Handler<"executeTransaction"> => {
  const transactions = new ExecuteTransaction(mutations, past, copies);
  return (request, context) => transactions.run(request, context);
};
