import { createHash } from "node:crypto";
import { types } from "node:util";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type Condition, conditionOf } from "./call-options.js";
import type { Pieces } from "./chunks.js";
import { bytesOf, type Content } from "./content.js";
import { type Attributes, attributesOf } from "./edits.js";
import { type TreeOperation, TreeOperationSchema } from "./gen/safefile/v1/tree_service_pb.js";
import { type ModifiedTime, updateTimeOf } from "./modified-time.js";
import { copyOf, moveOf, type TargetOptions } from "./moves.js";
import { withSourceMode } from "./source-mode.js";

/** The bytes of a file. A function is called whenever they are needed, and must give the same bytes each time. */
export type TreeContent = Uint8Array | (() => Pieces);

interface Replacing {
  /** Replace an entry of another type. Other steps must remove or move all entries of a directory that is replaced. */
  readonly replaceType?: boolean;
}

interface Write<Data extends Content = Uint8Array> extends Replacing {
  readonly action: "write";
  readonly data: Data | TreeContent;
  /**
   * Unless both `sizeBytes` and `sha256` are given, the content is read an extra time to compute them before sending.
   */
  readonly sizeBytes?: number;
  readonly sha256?: Uint8Array;
  /** Default: as for `upload`, so the stream of a local file passes on that file's mode. */
  readonly mode?: number;
  /** As in the options of a change, for this write alone. */
  readonly keepRights?: boolean;
  readonly modifiedTime?: ModifiedTime;
  /** A similar file, such as this one in the release before. The history stores only what differs from it. */
  readonly deltaBasePath?: string | undefined;
}

type Action<Data extends Content> =
  | Write<Data>
  /** Without `recursive`, other steps must remove or move all entries of a directory. */
  | { readonly action: "remove"; readonly recursive?: boolean }
  /** Makes the directory unless it exists, and gives it the mode. With `keepRights`, one that exists keeps its own. */
  | ({
      readonly action: "directory";
      readonly mode?: number;
      /** Sets or clears the sticky bit. */
      readonly sticky?: boolean;
      readonly keepRights?: boolean;
    } & Replacing)
  | ({
      readonly action: "link";
      readonly target: string | Uint8Array;
      readonly modifiedTime?: ModifiedTime;
    } & Replacing)
  /** A directory is moved or copied with all that is in it. */
  | ({ readonly action: "move"; readonly target: string } & TargetOptions)
  | ({
      readonly action: "copy";
      readonly target: string;
      /** `revision`, `mode` and `modifiedTime` apply only to the copy of a file. */
      readonly revision?: number | bigint;
      readonly mode?: number;
      readonly modifiedTime?: ModifiedTime;
    } & TargetOptions)
  | ({ readonly action: "attributes" } & Attributes)
  /** Changes nothing; the condition of the step must hold. */
  | { readonly action: "check" };

/** One step of a large transaction. Its condition is about `path` as it was before the transaction. */
export type TreeStep<Data extends Content = Uint8Array> = { readonly path: string } & Condition & Action<Data>;

/** A step whose content, if it has any, has a known size and SHA-256. */
export type MeasuredStep = Exclude<TreeStep, Write> | MeasuredWrite;
export type MeasuredWrite = Extract<TreeStep, Write> & { readonly sizeBytes: number; readonly sha256: Uint8Array };

export const piecesOf = (data: TreeContent): Pieces => (types.isUint8Array(data) ? [data] : data());

export function inBytes(step: TreeStep<Content>): TreeStep {
  if (step.action !== "write") return step;
  return { ...step, data: typeof step.data === "function" ? step.data : bytesOf(step.data, step.path) };
}

export async function measured(step: TreeStep): Promise<MeasuredStep> {
  if (step.action !== "write") return step;
  if (step.mode !== undefined || typeof step.data !== "function") return await withDigest(step, step.data);
  return await withSourceMode(step.data, (data, mode) => withDigest({ ...step, ...mode }, data as TreeContent));
}

async function withDigest(step: Extract<TreeStep, Write>, data: TreeContent): Promise<MeasuredWrite> {
  if (step.sizeBytes !== undefined && step.sha256 !== undefined) return step as MeasuredWrite;
  const digest = createHash("sha256");
  let sizeBytes = 0;
  for await (const piece of piecesOf(data)) {
    digest.update(piece);
    sizeBytes += piece.length;
  }
  return { ...step, sizeBytes: step.sizeBytes ?? sizeBytes, sha256: step.sha256 ?? digest.digest() };
}

export function operationOf(step: MeasuredStep): TreeOperation {
  return create(TreeOperationSchema, {
    path: step.path,
    ...conditionOf("precondition", step),
    replaceType: "replaceType" in step && step.replaceType === true,
    action: actionOf(step),
  });
}

const modeOf = ({ mode }: { readonly mode?: number }) => (mode === undefined ? {} : { mode });

function actionOf(step: MeasuredStep): NonNullable<MessageInitShape<typeof TreeOperationSchema>["action"]> {
  switch (step.action) {
    case "write": {
      const content = {
        sizeBytes: BigInt(step.sizeBytes),
        sha256: step.sha256,
        deltaBasePath: step.deltaBasePath ?? "",
        keepRights: step.keepRights ?? false,
      };
      return { case: "write", value: { ...content, ...modeOf(step), ...updateTimeOf(step.modifiedTime) } };
    }
    case "remove":
      return { case: "delete", value: { recursive: step.recursive ?? false } };
    case "directory":
      return {
        case: "directory",
        value: { ...modeOf(step), sticky: step.sticky, keepRights: step.keepRights ?? false },
      };
    case "link": {
      const target = typeof step.target === "string" ? Buffer.from(step.target) : step.target;
      return { case: "link", value: { target, ...updateTimeOf(step.modifiedTime) } };
    }
    case "move": {
      const { path: _, ...value } = moveOf(step.path, step.target, step);
      return { case: "move", value };
    }
    case "copy": {
      const { path: _, ...value } = copyOf(step.path, step.target, step);
      return { case: "copy", value: { ...value, ...modeOf(step), ...updateTimeOf(step.modifiedTime) } };
    }
    case "attributes":
      return { case: "attributes", value: attributesOf(step) };
    case "check":
      return { case: undefined };
    default:
      // A JavaScript caller may misspell an action. Throw, because the service treats a step without an action as a
      // check.
      throw new TypeError(`"${(step as { action: unknown }).action}" is no action of a large transaction`);
  }
}
