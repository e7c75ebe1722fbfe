import { createHash } from "node:crypto";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import type { ChangeOptions } from "./call-options.js";
import { type Change, checkSize, present } from "./change.js";
import { bytesOf, type Content } from "./content.js";
import type { MutationResult } from "./gen/safefile/v1/common_pb.js";
import {
  type FileEdit,
  FileEditSchema,
  FileOpsService,
  type PatchFileRequestSchema,
  type SetAttributesRequestSchema,
} from "./gen/safefile/v1/file_ops_service_pb.js";
import { type ModifiedTime, updateTimeOf } from "./modified-time.js";

export interface AppendOptions extends ChangeOptions {
  /** The permission bits of a file that the append creates, 0 to 0o777. Default: as for `write`. */
  readonly mode?: number;
  /**
   * Writes only the new bytes, into the existing file, as a log needs. A program that reads the volume directly may see
   * their beginning before their end. `result.inPlace` is false if the file had to be replaced all the same, and
   * `result.warnings` says why. A log that is created again gets its last rights, unless `mode` is set.
   */
  readonly inPlace?: boolean;
}

/** What an append did. */
export interface Appended {
  readonly result: MutationResult;
  /** The position in the file at which the added bytes begin. */
  readonly offset: number;
}

/** Replaces `length` bytes at `offset` by `data`. */
export interface Edit<Data extends Content = Uint8Array> {
  /** Position in bytes, counted in the content before any edit. At most the size of the file. */
  readonly offset: number;
  /** How many bytes to remove. Default 0, which only inserts. */
  readonly length?: number;
  /** The bytes to insert. Default none, which only removes. */
  readonly data?: Data;
}

export interface PatchOptions extends ChangeOptions {
  /** SHA-256 of the whole file after the edits, when known. Any other result is refused with CHECKSUM_MISMATCH. */
  readonly sha256?: Uint8Array;
}

/** Which attributes to change; at least one must be given. */
export interface Attributes {
  /** The permission bits, 0 to 0o777. */
  readonly mode?: number;
  /** The modification time, from the year 1 to 9999. A Timestamp is finer than milliseconds. */
  readonly modifiedTime?: ModifiedTime;
  /** Extended attributes to set, by name without the prefix "user."; at most 64 KiB together. */
  readonly setXattrs?: Readonly<Record<string, Uint8Array>>;
  /** Extended attributes to remove, by name without the prefix "user.". A missing one is no error. */
  readonly removeXattrs?: readonly string[];
}

export interface AttributeOptions extends ChangeOptions, Attributes {}

export async function append(
  change: Change,
  path: string,
  content: Content,
  options: AppendOptions,
): Promise<Appended> {
  const data = bytesOf(content, path);
  const mode = options.mode === undefined ? {} : { mode: options.mode };
  const { result, offset } = await change(FileOpsService.method.appendFile, options, (carried) => {
    checkSize(data.length, "data", carried.options);
    const sha256 = createHash("sha256").update(data).digest();
    return { ...carried, path, data, sha256, inPlace: options.inPlace ?? false, ...mode };
  });
  return { result: present(result), offset: Number(offset) };
}

export async function patch(
  change: Change,
  path: string,
  given: readonly Edit<Content>[],
  options: PatchOptions,
): Promise<MutationResult> {
  const edits = editsInBytes(given, path);
  const { result } = await change(FileOpsService.method.patchFile, options, (carried) => {
    checkSize(editsBytes(edits), "edits", carried.options);
    return { ...carried, ...patchOf(path, edits, options) };
  });
  return present(result);
}

export async function setAttributes(change: Change, path: string, options: AttributeOptions): Promise<MutationResult> {
  const { result } = await change(FileOpsService.method.setAttributes, options, (carried) => ({
    ...carried,
    path,
    ...attributesOf(options),
  }));
  return present(result);
}

export function patchOf(path: string, edits: readonly Edit[], { sha256 }: Pick<PatchOptions, "sha256">) {
  return {
    path,
    edits: edits.map(editOf),
    ...(sha256 === undefined ? {} : { sha256 }),
  } satisfies MessageInitShape<typeof PatchFileRequestSchema>;
}

export function attributesOf({ mode, modifiedTime, setXattrs, removeXattrs }: Attributes) {
  return {
    ...(mode === undefined ? {} : { mode }),
    ...updateTimeOf(modifiedTime),
    setXattrs: { ...setXattrs },
    removeXattrs: [...(removeXattrs ?? [])],
  } satisfies MessageInitShape<typeof SetAttributesRequestSchema>;
}

export function editsInBytes(edits: readonly Edit<Content>[], path: string): Edit[] {
  return edits.map(({ data, ...edit }) => (data === undefined ? edit : { ...edit, data: bytesOf(data, path) }));
}

export function editsBytes(edits: readonly Edit[]): number {
  return edits.reduce((sum, { data }) => sum + (data?.length ?? 0), 0);
}

function editOf({ offset, length = 0, data }: Edit): FileEdit {
  return create(FileEditSchema, {
    offset: BigInt(offset),
    length: BigInt(length),
    ...(data === undefined ? {} : { data }),
  });
}
