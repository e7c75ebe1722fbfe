import { createHash } from "node:crypto";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type ChangeOptions, type Condition, conditionOf } from "./call-options.js";
import { type Change, checkSize, present } from "./change.js";
import { bytesOf, type Content } from "./content.js";
import { type Attributes, attributesOf, type Edit, editsBytes, editsInBytes, patchOf } from "./edits.js";
import type { FileInfo, MutationResult, Revision } from "./gen/safefile/v1/common_pb.js";
import {
  FileOpsService,
  type TransactionItem,
  type TransactionOperation,
  TransactionOperationSchema,
} from "./gen/safefile/v1/file_ops_service_pb.js";
import { type ModifiedTime, updateTimeOf } from "./modified-time.js";
import { copyOf, moveOf, type TargetOptions } from "./moves.js";
import { refusal } from "./refusal.js";

/** Options of the whole transaction. Conditions belong to its steps. */
export type TransactionOptions = Omit<ChangeOptions, keyof Condition>;

type Action<Data extends Content> =
  | ({ readonly action: "write"; readonly data: Data } & WriteSettings)
  | ({ readonly action: "append"; readonly data: Data } & ModeSettings)
  | { readonly action: "patch"; readonly edits: readonly Edit<Data>[]; readonly sha256?: Uint8Array }
  | { readonly action: "remove" }
  | ({ readonly action: "move"; readonly target: string } & TargetOptions)
  | ({ readonly action: "copy"; readonly target: string; readonly revision?: number | bigint } & TargetOptions)
  | { readonly action: "rollback"; readonly revision: number | bigint }
  | ({ readonly action: "attributes" } & Attributes)
  /** Changes nothing; the condition of the step must hold. */
  | { readonly action: "check" };

/** One step of a transaction. Its condition is about `path` as it was before the transaction. */
export type TransactionStep<Data extends Content = Uint8Array> = { readonly path: string } & Condition & Action<Data>;

/** What one step did. */
export interface TransactionChange {
  /** The path of the step; for a move or a copy, its target. */
  readonly path: string;
  /** The file after the step. Undefined after a removal or a check, and for `validateOnly`. */
  readonly file: FileInfo | undefined;
  /** The revision that the step made. Undefined for a check, and for `validateOnly`. */
  readonly revision: Revision | undefined;
  /** The revision that holds what was there before. 0 when nothing was there. */
  readonly backupRevision: bigint;
}

/** What a transaction did. */
export interface Transacted {
  /** The whole transaction, with its one operation id. `file`, `revision` and `backupRevision` are in the items. */
  readonly result: MutationResult;
  /** One item for each step, in their order. */
  readonly items: readonly TransactionChange[];
}

/** `keepRights` is as in the options of a change, for this step alone. An append takes `mode` only for a new file. */
type ModeSettings = { readonly mode?: number; readonly keepRights?: boolean };
type WriteSettings = ModeSettings & { readonly modifiedTime?: ModifiedTime };
type PatchSettings = { readonly sha256?: Uint8Array };

/**
 * Collects the steps of a transaction: 1 to 1,000, with at most 1 MiB of data together. Only one step may change a
 * path. `client.transaction` sends them.
 */
export class Transaction {
  readonly #steps: TransactionStep[] = [];

  /** The steps collected so far, in order. */
  get steps(): readonly TransactionStep[] {
    return this.#steps;
  }

  /** Creates or replaces a file. */
  write(path: string, data: Content, options: Condition & WriteSettings = {}): this {
    return this.#add({ ...options, action: "write", path, data });
  }

  /** Adds bytes at the end of a file, and creates the file when it is missing. */
  append(path: string, data: Content, options: Condition & ModeSettings = {}): this {
    return this.#add({ ...options, action: "append", path, data });
  }

  /** Replaces parts of a file, as `client.patch` does. */
  patch(path: string, edits: readonly Edit<Content>[], options: Condition & PatchSettings = {}): this {
    return this.#add({ ...options, action: "patch", path, edits });
  }

  /** Deletes a file. */
  remove(path: string, options: Condition = {}): this {
    return this.#add({ ...options, action: "remove", path });
  }

  /** Moves a file. The target counts as a path of the transaction. */
  move(path: string, target: string, options: Condition & TargetOptions = {}): this {
    return this.#add({ ...options, action: "move", path, target });
  }

  /** Copies a file, or one of its revisions. The target counts as a path of the transaction. */
  copy(
    path: string,
    target: string,
    options: Condition & TargetOptions & { readonly revision?: number | bigint } = {},
  ): this {
    return this.#add({ ...options, action: "copy", path, target });
  }

  /** Sets a file back to an earlier revision. */
  rollback(path: string, revision: number | bigint, options: Condition = {}): this {
    return this.#add({ ...options, action: "rollback", path, revision });
  }

  /** Changes attributes of a file. */
  attributes(path: string, attributes: Attributes & Condition): this {
    return this.#add({ ...attributes, action: "attributes", path });
  }

  /** Changes nothing. The transaction commits only if the condition holds. */
  check(path: string, condition: Condition): this {
    return this.#add({ ...condition, action: "check", path });
  }

  #add(step: TransactionStep<Content>): this {
    this.#steps.push(inBytes(step));
    return this;
  }
}

/** The steps of a transaction: a filled `Transaction`, a list, or a function that fills a `Transaction`. */
export type TransactionSource<Data extends Content = Uint8Array> =
  | Transaction
  | Iterable<TransactionStep<Data>>
  | ((tx: Transaction) => unknown);

export async function transaction(
  change: Change,
  source: TransactionSource<Content>,
  options: TransactionOptions,
): Promise<Transacted> {
  const steps = stepsOf(source);
  const { result, items } = await change(FileOpsService.method.executeTransaction, options, (carried) => {
    // The types lack the option, but they do not stop JavaScript, or options that are shared with `client.append`.
    if ([options, ...steps].some((each) => "inPlace" in each && each.inPlace)) {
      const problem = "must not have inPlace: a transaction replaces its files, so append to a log by a separate call";
      throw refusal("operations", problem, carried.options.requestId);
    }
    checkSize(stepsBytes(steps), "operations", carried.options);
    return { ...carried, operations: steps.map(operationOf) };
  });
  return { result: present(result), items: changesOf(steps, items) };
}

function stepsOf(given: TransactionSource<Content>): readonly TransactionStep[] {
  if (given instanceof Transaction) return given.steps;
  if (typeof given !== "function") return [...given].map(inBytes);
  const transaction = new Transaction();
  const returned = given(transaction);
  // Steps added after an `await` would come too late: the transaction is sent as soon as the function returns.
  if (returned instanceof Promise) throw new TypeError("a transaction is built at once: await before it");
  return transaction.steps;
}

function inBytes(step: TransactionStep<Content>): TransactionStep {
  if (step.action === "write" || step.action === "append") return { ...step, data: bytesOf(step.data, step.path) };
  return step.action === "patch" ? { ...step, edits: editsInBytes(step.edits, step.path) } : step;
}

/** How many bytes of data all steps hold together. */
function stepsBytes(steps: readonly TransactionStep[]): number {
  return steps.reduce((sum, step) => {
    if (step.action === "write" || step.action === "append") return sum + step.data.length;
    return step.action === "patch" ? sum + editsBytes(step.edits) : sum;
  }, 0);
}

function operationOf(step: TransactionStep): TransactionOperation {
  const action = actionOf(step);
  return create(TransactionOperationSchema, { path: step.path, ...conditionOf("precondition", step), action });
}

/** What each step did. Throws when the answer does not fit the steps. */
function changesOf(steps: readonly TransactionStep[], items: readonly TransactionItem[]): TransactionChange[] {
  if (items.length !== steps.length) throw new TypeError("the server's answer has another number of items than asked");
  return steps.map((step, at): TransactionChange => {
    const { file, revision, backupRevision } = items[at]!;
    return { path: "target" in step ? step.target : step.path, file, revision, backupRevision };
  });
}

function actionOf(step: TransactionStep): NonNullable<MessageInitShape<typeof TransactionOperationSchema>["action"]> {
  switch (step.action) {
    case "write": {
      const sha256 = createHash("sha256").update(step.data).digest();
      const { data, mode, keepRights = false } = step;
      return { case: "write", value: { data, sha256, mode, keepRights, ...updateTimeOf(step.modifiedTime) } };
    }
    case "append":
      return { case: "append", value: { data: step.data, mode: step.mode, keepRights: step.keepRights ?? false } };
    case "patch": {
      const { path: _, ...value } = patchOf(step.path, step.edits, step);
      return { case: "patch", value };
    }
    case "remove":
      return { case: "delete", value: {} };
    case "move": {
      const { path: _, ...value } = moveOf(step.path, step.target, step);
      return { case: "move", value };
    }
    case "copy": {
      const { path: _, ...value } = copyOf(step.path, step.target, step);
      return { case: "copy", value };
    }
    case "rollback":
      return { case: "rollback", value: { revision: BigInt(step.revision) } };
    case "attributes":
      return { case: "attributes", value: attributesOf(step) };
    case "check":
      return { case: undefined };
    default:
      // A JavaScript caller may misspell an action. Throw, because the service treats a step without an action as a
      // check.
      throw new TypeError(`"${(step as { action: unknown }).action}" is no action of a transaction`);
  }
}
