import { isUtf8 } from "node:buffer";
import type { CommandContext } from "../command-context.js";
import { CliError } from "../failure.js";
import { sizeText } from "../shown.js";

/** The largest file that tools read or write. They hold it in memory. */
export const TEXT_BYTES_MAX = 4 * 1024 * 1024;
/** The most text in one answer, since it has to fit into the context of a model. */
export const PART_LENGTH_MAX = 50_000;

export interface TextFile {
  /** With its byte-order mark and line ends as they are. */
  readonly text: string;
  /** 0 for a live file that another program wrote. */
  readonly revision: number;
  /** Only the live file has one. */
  readonly etag?: string;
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
    throw error instanceof RangeError ? tooLarge(path) : error;
  }
}

export const tooLarge = (what: string): CliError =>
  new CliError(`${what} is larger than ${sizeText(TEXT_BYTES_MAX)}, the limit of these tools. Nothing was changed.`);

function decoded(path: string, content: Uint8Array): string {
  const bytes = Buffer.from(content);
  if (isUtf8(bytes) && !bytes.includes(0)) return bytes.toString();
  const isMarked = ["fffe", "feff"].includes(bytes.toString("hex", 0, 2));
  const what = isMarked ? "is in UTF-16 or UTF-32" : "is binary, or in another encoding such as Windows-1252";
  throw new CliError(`${path} ${what}. These tools handle only UTF-8 text; nothing was changed.`);
}

/** The part of a text that begins at `offset` and fits into one answer. It says so when it is not the whole. */
export function partOf(whole: string, offset: number) {
  if (offset > whole.length) throw new CliError(`The offset lies behind the end, which is at ${whole.length}.`);
  const boundary = (at: number) => (/[\udc00-\udfff]/.test(whole.charAt(at)) ? at - 1 : at);
  const end = boundary(offset + PART_LENGTH_MAX);
  const text = whole.slice(boundary(offset), end);
  if (text.length === whole.length) return { text };
  return { text, partial: true, length: whole.length, nextOffset: end < whole.length ? end : undefined };
}
