import { CliError, EXIT } from "./failure.js";
import { parseJson } from "./json-text.js";
import { sourceName, withSource } from "./local-source.js";
import { textOf } from "./text.js";

/** The service's limit on the content of one append, patch or transaction. */
export const CONTENT_BYTES_MAX = 1024 * 1024;
/** The size limit of a JSON input document: enough for CONTENT_BYTES_MAX in base64, plus the paths. */
const DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;

/** Reads a local file, or stdin for "-", into memory. */
export function readContent(local: string, signal: AbortSignal): Promise<Buffer> {
  return readUpTo(
    local,
    signal,
    CONTENT_BYTES_MAX,
    "append in smaller pieces, or write larger files with `safefile put`",
  );
}

/** Reads a local JSON document, or stdin for "-". */
export async function readDocument(local: string, signal: AbortSignal): Promise<unknown> {
  const bytes = await readUpTo(local, signal, DOCUMENT_BYTES_MAX, "split it");
  return parseJson(textOf(bytes, sourceName(local)), sourceName(local));
}

/** Reads a local file, or stdin for "-". `advice` ends the refusal of one that has more than `bytesMax`. */
export async function readUpTo(local: string, signal: AbortSignal, bytesMax: number, advice: string): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  await withSource(local, signal, async (source) => {
    for await (const piece of source) {
      bytes += piece.length;
      if (bytes > bytesMax)
        throw new CliError(`${sourceName(local)} has more than ${bytesMax} bytes: ${advice}`, EXIT.usage);
      pieces.push(piece);
    }
  });
  return Buffer.concat(pieces);
}
