import { createHash } from "node:crypto";
import { toBinary } from "@bufbuild/protobuf";
import { type TreeCopy, type TreeOperation, TreeOperationSchema, type TreeWrite } from "#gen/tree_service_pb.js";
import { LimitExceededError } from "../../errors/index.js";
import type { Load, SentRange, SubtreeIntent, TreeIntent } from "../../model/large-change.js";
import { problemOfTarget } from "../../model/link.js";
import { type Check, isConditional, type Precondition } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { unknownKind } from "../../model/unknown-kind.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkTarget } from "../file-ops/move-file.js";
import { fromAttributes } from "../file-ops/set-attributes.js";
import {
  canonicalPath,
  checkMode,
  checkPosition,
  checkUpdateTime,
  fromPrecondition,
  refuse,
  refuseConditions,
} from "../grpc/fields.js";
import { UNCONDITIONAL } from "../mutations.js";
import { SentWrites } from "./sent-writes.js";

const SHA256_BYTES = 32;
/**
 * The estimated memory of the JavaScript objects for one link, extended attribute or copy. `Load` limits a
 * transaction's memory by summing the lengths of its paths and other strings, so the estimate is in characters.
 */
const OBJECT_CHARACTERS = 128;

/** The precondition "the file must not exist". All operations share this one object, to save memory (I14). */
const IF_MISSING: Precondition = { etag: undefined, ifRevision: 0 };

function conditionOf(given: TreeOperation["precondition"], field: string): Precondition {
  const condition = given ? fromPrecondition(given, field) : UNCONDITIONAL;
  return condition.etag === undefined && condition.ifRevision === 0 ? IF_MISSING : condition;
}

/** Checks the operations of a large transaction as they arrive, and collects them. */
export class TreeOperations {
  readonly intents: TreeIntent[] = [];
  readonly wholes: SubtreeIntent[] = [];
  readonly checks: Check[] = [];
  count = 0;
  /** The total size of the contents of all writes. The client sends them concatenated. */
  sizeBytes = 0;
  private readonly writes = new SentWrites();
  private readonly hash = createHash("sha256");

  constructor(
    private readonly dependencies: Pick<ApiDependencies, "copies" | "limits">,
    private readonly load: Load,
  ) {}

  /**
   * The digest that identifies the request for idempotency. It does not depend on how operations were split into
   * messages.
   */
  digest(): string {
    return this.hash.digest("hex");
  }

  add(operation: TreeOperation): void {
    const field = `operations[${this.count++}]`;
    const path = canonicalPath(operation.path, `${field}.path`);
    const precondition = conditionOf(operation.precondition, `${field}.precondition`);
    const more = this.read(operation, path, precondition, field);
    this.load.add(path, more + (precondition.etag?.length ?? 0));
    const { action } = operation;
    // Sort the attributes before hashing. Some protobuf libraries send map entries in varying order, and a retry must
    // have the same digest.
    if (action.case === "attributes")
      action.value.setXattrs = Object.fromEntries(Object.entries(action.value.setXattrs).sort());
    const bytes = toBinary(TreeOperationSchema, operation);
    this.hash.update(`${bytes.length} `).update(bytes);
  }

  /** Validates and stores one operation. Returns how many characters the operation keeps in memory besides its path. */
  private read(
    { action, replaceType }: TreeOperation,
    path: FilePath,
    precondition: Precondition,
    within: string,
  ): number {
    const field = `${within}.${action.case}`;
    const add = (kind: TreeIntent["kind"], source: TreeIntent["source"], more?: Partial<TreeIntent>) =>
      this.intents.push({ path, kind, source, mode: undefined, precondition, replacesType: replaceType, ...more });
    switch (action.case) {
      case "write": {
        const { mode, keepRights, updateTime, deltaBasePath } = action.value;
        const sent = this.sent(action.value, path, field);
        const given = {
          mode: checkMode(mode, `${field}.mode`),
          keepRights,
          mtimeNs: checkUpdateTime(updateTime, `${field}.update_time`),
          deltaBasePath: deltaBasePath ? canonicalPath(deltaBasePath, `${field}.delta_base_path`) : undefined,
        };
        this.intents.push(this.writes.add({ path, precondition, replacesType: replaceType, ...sent, ...given }));
        return deltaBasePath.length;
      }
      case "link": {
        const { target, updateTime } = action.value;
        const problem = problemOfTarget(target);
        if (problem) refuse(`${field}.target`, problem);
        const source = { from: "link" as const, target: new Uint8Array(target), sparesFile: false };
        add("WRITE", source, { mtimeNs: checkUpdateTime(updateTime, `${field}.update_time`) });
        return OBJECT_CHARACTERS + target.length;
      }
      case "directory": {
        if (precondition.ifRevision !== 0 && !replaceType) refuseConditions(precondition, `${within}.precondition`);
        const { mode, sticky, keepRights } = action.value;
        add("MAKE_DIRECTORY", undefined, { mode: checkMode(mode, `${field}.mode`), sticky, keepRights });
        return 0;
      }
      case "delete":
        if (precondition.ifRevision === 0)
          refuse(`${within}.precondition.if_revision`, "must not be zero: what is not there cannot be deleted");
        if (action.value.recursive) this.wholes.push({ action: "delete", path, precondition });
        else add("DELETE", undefined);
        return 0;
      case "attributes": {
        const { xattrs, ...asked } = fromAttributes(action.value, `${field}.`);
        const set = Object.entries(xattrs?.set ?? {}).map(([name, value]) => [name, new Uint8Array(value)] as const);
        const remove = xattrs?.remove ?? [];
        const kept = set.length + remove.length > 0 ? { set: Object.fromEntries(set), remove } : undefined;
        this.intents.push({ ...asked, source: { from: "base" }, path, precondition, ...(kept && { xattrs: kept }) });
        return [...set.flat(), ...remove].reduce((sum, { length }) => sum + OBJECT_CHARACTERS + length, 0);
      }
      case "move":
      case "copy": {
        const { overwrite, targetPath } = action.value;
        const target = checkTarget(path, targetPath, `${field}.target_path`);
        const targetPrecondition = conditionOf(action.value.targetPrecondition, `${field}.target_precondition`);
        const whole = { action: action.case, path, precondition, target, overwrite, targetPrecondition };
        if (action.case === "copy") this.copy(whole, action.value, field);
        else this.wholes.push(whole);
        return target.length + (targetPrecondition.etag?.length ?? 0);
      }
      case undefined:
        this.checks.push({ path, precondition });
        return 0;
      default:
        return unknownKind(action, "case");
    }
  }

  private sent({ sha256, sizeBytes: given }: TreeWrite, path: FilePath, field: string): SentRange {
    const { uploadBytesMax } = this.dependencies.limits;
    const sizeBytes = checkPosition(given, `${field}.size_bytes`);
    if (sha256.length !== SHA256_BYTES) refuse(`${field}.sha256`, `must have ${SHA256_BYTES} bytes`);
    if (sizeBytes > uploadBytesMax)
      throw new LimitExceededError({ field: path, limit: `${uploadBytesMax} bytes in one file` });
    const sent: SentRange = { from: "sent", offset: this.sizeBytes, sizeBytes, sha256 };
    this.sizeBytes = checkPosition(BigInt(this.sizeBytes) + given, `${field}.size_bytes`);
    return sent;
  }

  private copy(whole: Extract<SubtreeIntent, { target: FilePath }>, copy: TreeCopy, field: string): void {
    const revision = checkPosition(copy.revision, `${field}.revision`);
    const mode = checkMode(copy.mode, `${field}.mode`);
    const mtimeNs = checkUpdateTime(copy.updateTime, `${field}.update_time`);
    if (revision === 0) return void this.wholes.push({ ...whole, mode, mtimeNs });
    const { path, precondition, target, overwrite, targetPrecondition } = whole;
    const source = this.dependencies.copies.of(path, revision, UNCONDITIONAL);
    this.intents.push({
      path: target,
      kind: "COPY",
      source,
      mode,
      mtimeNs,
      createOnly: !overwrite,
      precondition: targetPrecondition,
    });
    if (isConditional(precondition)) this.checks.push({ path, precondition });
    // Count the memory of the closures in `source`. `Load` can add memory only together with a path, and this
    // operation's paths are counted elsewhere. So add `target` and remove it again, which leaves only the extra amount.
    this.load.add(target, 2 * OBJECT_CHARACTERS);
    this.load.remove(target);
  }
}
