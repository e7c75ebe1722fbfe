import type { MessageInitShape } from "@bufbuild/protobuf";
import { type ChangeOptions, type Condition, conditionOf } from "./call-options.js";
import { type Change, present } from "./change.js";
import type { MutationResult, Revision } from "./gen/safefile/v1/common_pb.js";
import {
  type CopyFileRequestSchema,
  FileOpsService,
  type LeftOutEntry,
  type MoveFileRequestSchema,
} from "./gen/safefile/v1/file_ops_service_pb.js";

/** Options for the target of a move or a copy. */
export interface TargetOptions {
  /** Replace a file at the target; its content stays as a revision. Without it the call fails with ALREADY_EXISTS. */
  readonly overwrite?: boolean;
  /** The precondition for the target. The call's own `etag` and `ifRevision` options apply to the source. */
  readonly targetPrecondition?: Condition;
}

export interface MoveOptions extends ChangeOptions, TargetOptions {}

export interface CopyOptions extends ChangeOptions, TargetOptions {
  /** The revision of the source to copy. Default: the live file. */
  readonly revision?: number | bigint;
}

export interface AdoptOptions extends Omit<ChangeOptions, keyof Condition> {
  /** The new name, in the same directory. Default: the present name in NFC. */
  readonly targetName?: string;
}

export interface MakeDirectoryOptions extends ChangeOptions {
  /** The permission bits, 0 to 0o777. Default: by the umask. */
  readonly mode?: number;
  /** Gives a new directory the sticky bit. */
  readonly sticky?: boolean;
  /** Succeed without a change when the directory exists already. Without it the call fails with ALREADY_EXISTS. */
  readonly allowExisting?: boolean;
}

/** What a move did. */
export interface Moved {
  /** The change at the target. Its `backupRevision` is a revision of the target. */
  readonly result: MutationResult;
  /** The revision that records the removal of the source. Undefined for `validateOnly`. */
  readonly sourceRevision: Revision | undefined;
}

export function moveOf(path: string, targetPath: string, { overwrite, targetPrecondition }: TargetOptions) {
  return {
    path,
    targetPath,
    overwrite: overwrite ?? false,
    ...conditionOf("targetPrecondition", targetPrecondition ?? {}),
  } satisfies MessageInitShape<typeof MoveFileRequestSchema>;
}

export function copyOf(path: string, targetPath: string, options: TargetOptions & Pick<CopyOptions, "revision">) {
  return {
    ...moveOf(path, targetPath, options),
    revision: BigInt(options.revision ?? 0),
  } satisfies MessageInitShape<typeof CopyFileRequestSchema>;
}

export async function move(change: Change, source: string, target: string, options: MoveOptions): Promise<Moved> {
  const { result, sourceRevision } = await change(FileOpsService.method.moveFile, options, (carried) => ({
    ...carried,
    ...moveOf(source, target, options),
  }));
  return { result: present(result), sourceRevision };
}

export async function copy(
  change: Change,
  source: string,
  target: string,
  options: CopyOptions,
): Promise<MutationResult> {
  const { result } = await change(FileOpsService.method.copyFile, options, (carried) => ({
    ...carried,
    ...copyOf(source, target, options),
  }));
  return present(result);
}

export async function makeDirectory(
  change: Change,
  path: string,
  options: MakeDirectoryOptions,
): Promise<MutationResult> {
  const mode = options.mode === undefined ? {} : { mode: options.mode };
  const allowExisting = options.allowExisting ?? false;
  const { result } = await change(FileOpsService.method.makeDirectory, options, (carried) => ({
    ...carried,
    path,
    allowExisting,
    sticky: options.sticky ?? false,
    ...mode,
  }));
  return present(result);
}

export async function adopt(
  change: Change,
  { directory, name }: Pick<LeftOutEntry, "directory" | "name">,
  options: AdoptOptions,
): Promise<MutationResult> {
  const { result } = await change(FileOpsService.method.adoptFile, options, (carried) => ({
    ...carried,
    directory,
    name,
    targetName: options.targetName ?? "",
  }));
  return present(result);
}
