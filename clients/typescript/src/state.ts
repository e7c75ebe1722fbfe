import { status as Code } from "@grpc/grpc-js";
import type { CallOptions } from "./call-options.js";
import type { Channel } from "./channel.js";
import { textIn } from "./content.js";
import { crc32c } from "./crc32c.js";
import { follow } from "./follow.js";
import { type FileInfo, FileType } from "./gen/safefile/v1/common_pb.js";
import { FileOpsService, type ReadFilesResponse, type StateTrailer } from "./gen/safefile/v1/file_ops_service_pb.js";
import { Parts } from "./parts.js";
import { problemOfPath } from "./paths/path-problem.js";
import { ONE_ATTEMPT, POLICY, type PolicyOption } from "./retry.js";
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
  readonly #tree: string | null;

  constructor(
    /** By path. Named paths are spelled as the caller gave them. */
    readonly files: ReadonlyMap<string, StateFile>,
    /** The named paths that do not exist. */
    readonly missing: readonly string[],
    /** A watch from this token misses no later change. */
    readonly resumeToken: string,
    /** The tree that was read, or null for named paths. Default: the whole volume. */
    tree: string | null = "",
  ) {
    this.#tree = tree;
  }

  /**
   * A content as text; undefined for a missing file. A link, a directory, and a path that the read did not cover throw
   * PATH_INVALID. Bytes that are not UTF-8 throw a TypeError.
   */
  text(path: string): string | undefined {
    const found = this.files.get(path);
    if (!found) return void this.#checkMissing(path);
    const { file, bytes } = found;
    if (file.type !== FileType.FILE || bytes.length !== Number(file.sizeBytes)) throw noContent(path, file);
    return textIn(bytes, path);
  }

  /** Throws unless the read has shown that nothing is at this path. */
  #checkMissing(path: string): void {
    if (this.missing.includes(path)) return;
    const [problem, tree] = [problemOfPath(path), this.#tree];
    if (problem) throw invalid(path, problem);
    if (tree === null) throw invalid(path, "is not among the paths that were read. Name it in the read");
    if (tree !== "" && !`${path}/`.startsWith(`${tree}/`))
      throw invalid(path, `is outside the tree ${tree} that was read. Give the whole path from the volume's root`);
    for (const { index } of path.matchAll(/\//g)) {
      const above = this.files.get(path.slice(0, index))?.file;
      if (above?.type === FileType.SYMLINK) throw noContent(path.slice(0, index), above);
    }
  }
}

/** The error for an entry that must not pass for an empty file or tree. */
export function noContent(path: string, { type, linkTarget }: FileInfo): SafefileError {
  const problems: Partial<Record<FileType, string>> = {
    [FileType.FILE]: "was read without its content. Read the state with contents",
    [FileType.DIRECTORY]: "is a directory, and has no text. Name a file in it",
    [FileType.SYMLINK]: `is a symbolic link to ${Buffer.from(linkTarget)}, which the service does not resolve. Use the path of its target`,
  };
  return invalid(path, problems[type] ?? "is a special file, and has no text");
}

const invalid = (path: string, problem: string): SafefileError =>
  new SafefileError(Code.INVALID_ARGUMENT, `${path} ${problem}.`, { reason: "PATH_INVALID", metadata: { path } });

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
      const answer = await receive(await parts.next(), parts, request, withoutContents);
      if (await parts.next()) throw damaged("it went on after its end");
      return answer;
    } finally {
      parts.cancel();
    }
  };
  return channel.repeated(signal, attempt, policy);
}

/** Yields the states of a call with `follow`, and undefined for each heartbeat. */
export async function* readStates(
  channel: Channel,
  { tree, changedSince }: Selection,
  { volume, signal, withoutContents = false }: StateOptions,
): AsyncGenerator<StateAnswer | undefined> {
  const request = { volume, tree, withoutContents, changedSince, follow: true };
  const method = FileOpsService.method.readFiles;
  const followed = { method, from: "", request: () => request, positionOf: () => undefined, isEndless: true };
  const messages = follow(channel, followed, signal, ONE_ATTEMPT[POLICY]);
  const parts = { next: async () => (await messages.next()).value as ReadFilesResponse | undefined };
  for await (const part of messages)
    yield part.trailer || part.entries.length > 0 ? await receive(part, parts, request, withoutContents) : undefined;
}

/** Receives the state that begins with `first`. */
async function receive(
  first: ReadFilesResponse | undefined,
  parts: Pick<Parts<ReadFilesResponse>, "next">,
  { paths: named, tree }: Selection,
  withoutContents: boolean,
): Promise<StateAnswer> {
  const entries: { path: string; file: FileInfo | undefined; pieces: Uint8Array[] }[] = [];
  let trailer: StateTrailer | undefined;
  for (let part = first; part; part = await parts.next()) {
    for (const { path, file, data, crc32c: sum, continued } of part.entries) {
      if (!continued) entries.push({ path: named?.[entries.length] ?? path, file, pieces: [] });
      const entry = entries.at(-1);
      if (!entry) throw damaged("it began within a file");
      if (crc32c(data) !== sum) throw damaged(`${entry.path} was damaged on the way`);
      entry.pieces.push(data);
    }
    trailer = part.trailer;
    if (trailer) break;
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
  return { state: new State(files, missing, trailer.resumeToken, tree ?? null), isDelta: trailer.delta };
}

const damaged = (problem: string): SafefileError =>
  new SafefileError(Code.DATA_LOSS, `The answer with the files is not whole: ${problem}. Read them again.`);
