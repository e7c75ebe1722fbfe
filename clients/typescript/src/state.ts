import { status as Code } from "@grpc/grpc-js";
import type { CallOptions } from "./call-options.js";
import type { Channel } from "./channel.js";
import { textIn } from "./content.js";
import { crc32c } from "./crc32c.js";
import { type FileInfo, FileType } from "./gen/safefile/v1/common_pb.js";
import { FileOpsService, type ReadFilesResponse, type StateTrailer } from "./gen/safefile/v1/file_ops_service_pb.js";
import { Parts } from "./parts.js";
import { POLICY, type PolicyOption } from "./retry.js";
import { SafefileError } from "./safefile-error.js";

export interface StateOptions extends Pick<CallOptions, "volume" | "signal"> {
  /** Describe the files, and leave their `bytes` empty. */
  readonly withoutContents?: boolean;
}

/** A file, directory or link of a state. */
export interface StateFile {
  readonly file: FileInfo;
  /** The content of a regular file. Do not change it: later states of `follow` share it. */
  readonly bytes: Uint8Array;
}

/** Files as they all were at one moment. */
export class State {
  constructor(
    /** By path. Named paths are spelled as the caller gave them. */
    readonly files: ReadonlyMap<string, StateFile>,
    /** The named paths that do not exist. */
    readonly missing: readonly string[],
    /** A watch from this token misses no later change. */
    readonly resumeToken: string,
  ) {}

  /**
   * A content as text; undefined for a path that the state lacks. A link or directory throws PATH_INVALID, and bytes
   * that are not UTF-8 throw a TypeError.
   */
  text(path: string): string | undefined {
    const found = this.files.get(path);
    if (!found) return undefined;
    const { file, bytes } = found;
    if (file.type !== FileType.FILE || bytes.length !== Number(file.sizeBytes)) throw noContent(path, file);
    return textIn(bytes, path);
  }
}

/** The error for an entry that must not pass for an empty file or tree. */
export function noContent(path: string, { type, linkTarget }: FileInfo): SafefileError {
  const problems: Partial<Record<FileType, string>> = {
    [FileType.FILE]: "was read without its content. Read the state with contents",
    [FileType.DIRECTORY]: "is a directory, and has no text. Name a file in it",
    [FileType.SYMLINK]: `is a symbolic link to ${Buffer.from(linkTarget)}, which the service does not resolve. Use the path of its target`,
  };
  const message = `${path} ${problems[type] ?? "is a special file, and has no text"}.`;
  return new SafefileError(Code.INVALID_ARGUMENT, message, { reason: "PATH_INVALID", metadata: { path } });
}

interface Selection {
  readonly paths?: readonly string[];
  readonly tree?: string;
  readonly changedSince?: string;
}

/** The answer of ReadFiles. A delta has only the paths that may have changed since `changedSince`. */
export interface StateAnswer {
  readonly state: State;
  readonly isDelta: boolean;
}

/** Reads a state and checks it. After UNAVAILABLE it begins again. */
export function readState(
  channel: Channel,
  { paths, tree, changedSince }: Selection,
  { volume, signal, withoutContents = false, [POLICY]: policy }: StateOptions & PolicyOption,
): Promise<StateAnswer> {
  const request = { volume, paths: paths && [...paths], tree, withoutContents, changedSince };
  const attempt = async () => {
    const call = channel.serverStream(FileOpsService.method.readFiles, request);
    const parts = new Parts(call, { path: tree || "the files", idleMsMax: channel.idleMsMax, signal });
    try {
      return await receive(parts, request.paths, withoutContents);
    } finally {
      parts.cancel();
    }
  };
  return channel.repeated(signal, attempt, policy);
}

async function receive(
  parts: Parts<ReadFilesResponse>,
  named: readonly string[] | undefined,
  withoutContents: boolean,
): Promise<StateAnswer> {
  const entries: { path: string; file: FileInfo | undefined; pieces: Uint8Array[] }[] = [];
  let trailer: StateTrailer | undefined;
  for (let part = await parts.next(); part; part = await parts.next()) {
    if (trailer) throw damaged("it went on after its end");
    trailer = part.trailer;
    for (const { path, file, data, crc32c: sum, continued } of part.entries) {
      if (!continued) entries.push({ path: named?.[entries.length] ?? path, file, pieces: [] });
      const entry = entries.at(-1);
      if (!entry) throw damaged("it began within a file");
      if (crc32c(data) !== sum) throw damaged(`${entry.path} was damaged on the way`);
      entry.pieces.push(data);
    }
  }
  if (!trailer) throw damaged("it was cut off");
  if (named && named.length !== entries.length) throw damaged(`it had ${entries.length} of ${named.length} paths`);
  const files = new Map<string, StateFile>();
  const missing: string[] = [];
  for (const { path, file, pieces } of entries) {
    // A copy, so that a small file does not keep its whole message in memory.
    const bytes = Buffer.concat(pieces.splice(0));
    const sizeBytes = file?.type === FileType.FILE && !withoutContents ? Number(file.sizeBytes) : 0;
    if (bytes.length !== sizeBytes) throw damaged(`${path} had ${bytes.length} of ${sizeBytes} bytes`);
    if (file) files.set(path, { file, bytes });
    else missing.push(path);
  }
  return { state: new State(files, missing, trailer.resumeToken), isDelta: trailer.delta };
}

const damaged = (problem: string): SafefileError =>
  new SafefileError(Code.DATA_LOSS, `The answer with the files is not whole: ${problem}. Read them again.`);
