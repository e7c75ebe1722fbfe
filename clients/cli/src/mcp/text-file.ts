import { isUtf8 } from "node:buffer";
import { isReason } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import type { CommandContext } from "../command-context.js";
import { CliError } from "../failure.js";
import { shownName } from "../names.js";

/** The largest file that tools read or write. They hold it in memory. */
export const TEXT_BYTES_MAX = 4 * 1024 * 1024;
/** The default size of the text in one answer. Some MCP hosts cut the middle out of an answer above 10 KiB. */
export const PART_BYTES = 9_000;
export const PART_BYTES_MAX = 50_000;

export interface TextFile {
  /** With its byte-order mark and line ends as they are. */
  readonly text: string;
  /**
   * The revision number of this content. It is 0 if another program wrote the live file, and the history does not have
   * that content yet.
   */
  readonly revision: number;
  /** Set only for the live file, not for a past revision. */
  readonly etag?: string;
}

/** Thrown for a file that the text tools cannot handle, because it is not UTF-8 text or is too large. */
export class NoTextError extends CliError {
  constructor(
    message: string,
    /** Completes the sentence "the file …". */
    readonly problem: string,
  ) {
    super(message);
  }
}

/** Reads the live file or a revision. Refuses what is not UTF-8, which an edit would damage. */
export async function readText({ client, signal }: CommandContext, path: string, revision?: number): Promise<TextFile> {
  const options = { signal, bytesMax: TEXT_BYTES_MAX };
  try {
    if (revision !== undefined) {
      return { text: decoded(path, (await client.readRevision(path, revision, options)).bytes), revision };
    }
    const { bytes, file } = await client.read(path, options);
    return { text: decoded(path, bytes), revision: Number(file.revision), etag: file.etag };
  } catch (error) {
    if (revision === undefined && isReason(error, "PATH_INVALID")) await refuseLink({ client, signal }, path);
    throw error instanceof RangeError ? tooLarge(path) : error;
  }
}

/** If `path` is a symbolic link, throws an error that names its target, so that the agent can read that instead. */
async function refuseLink({ client, signal }: Pick<CommandContext, "client" | "signal">, path: string): Promise<void> {
  const target = (await client.stat(path, { signal }).catch(() => undefined))?.linkTarget;
  if (!target?.length) return;
  throw new CliError(
    `${path} is a symbolic link to ${shownName(target)}, counted from its directory. These tools follow no link; nothing was changed.`,
  );
}

export function tooLarge(what: string): NoTextError {
  const problem = `is larger than ${sizeText(TEXT_BYTES_MAX)}`;
  return new NoTextError(`${what} ${problem}, the limit of these tools. Nothing was changed.`, problem);
}

function decoded(path: string, content: Uint8Array): string {
  const bytes = Buffer.from(content);
  if (isUtf8(bytes) && !bytes.includes(0)) return bytes.toString();
  const problem = "is binary, or in another encoding such as UTF-16 or Windows-1252";
  throw new NoTextError(`${path} ${problem}. These tools handle only UTF-8 text; nothing was changed.`, problem);
}

/** The size of a text in bytes when it is JSON-encoded. */
export const jsonBytes = (text: string): number => Buffer.byteLength(JSON.stringify(text)) - '""'.length;

/**
 * The range of a text that begins at `offset` and fits into `limitBytes` when JSON-encoded. If the text must be cut,
 * the cut is at the end of a line where possible.
 */
export function rangeOf(whole: string, offset: number, limitBytes: number): { start: number; end: number } {
  if (offset > whole.length) throw new CliError(`The offset lies behind the end, which is at ${whole.length}.`);
  const start = /[\udc00-\udfff]/.test(whole.charAt(offset)) ? offset - 1 : offset;
  let end = start;
  let lineEnd = start;
  let sizeBytes = 0;
  for (const character of whole.slice(start)) {
    sizeBytes += jsonBytes(character);
    if (sizeBytes > limitBytes) return { start, end: lineEnd > start ? lineEnd : end };
    end += character.length;
    if (character === "\n" || (character === "\r" && whole[end] !== "\n")) lineEnd = end;
  }
  return { start, end };
}

/**
 * Builds the fields of a tool's answer for the range [start, end) of `whole`. If the range is not the entire text, the
 * answer has `partial`. If the range ends before `wantedEnd`, the answer also has `nextOffset`, at which the agent can
 * continue.
 */
export function partOf(whole: string, { start, end }: { start: number; end: number }, wantedEnd = whole.length) {
  const text = whole.slice(start, end);
  if (text.length === whole.length) return { text };
  return { text, partial: true, length: whole.length, nextOffset: end < wantedEnd ? end : undefined };
}
