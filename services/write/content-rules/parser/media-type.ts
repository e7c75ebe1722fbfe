import { fileTypeFromBlob, fileTypeFromBuffer } from "file-type";
import type { ContentView, DetectedType } from "./job.js";

/**
 * The detected media types that are believed for a content that looks like text. Other results are discarded, because
 * `file-type` can mistake the first letters of a text for the signature of an image or executable.
 */
const TEXT_TYPES =
  /^(text\/.*|application\/(xml|rtf|pdf|postscript|eps|pgp-encrypted|x-ms-regedit|x-unix-archive)|model\/stl)$/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters that text does not have
const BINARY = /[\0-\x08\x0e-\x19\x1c-\x1f]/;

/** Tells the media type of a content from the pieces in `view`, or asks for another piece. */
export async function detect(view: ContentView): Promise<DetectedType> {
  const head = view.pieces[0]?.bytes ?? new Uint8Array();
  const text = textIn(head);
  const detected = text === undefined && view.sizeBytes > head.length ? await detectIn(view) : undefined;
  // `file-type` throws for some damaged archives. Treat their type as unknown.
  const { type, needs } = detected ?? { type: (await fileTypeFromBuffer(head).catch(() => undefined))?.mime };
  if (text === undefined) return { type, needs };
  const isText = TEXT_TYPES.test(type ?? "") && (type !== "model/stl" || /^\s*(facet|endsolid)\b/m.test(text));
  return { type: isText ? type : undefined };
}

/**
 * Decodes `head` if it looks like text: UTF-16 with a byte-order mark, or any encoding that extends ASCII. Returns
 * undefined for binary data.
 */
function textIn(head: Uint8Array): string | undefined {
  const mark = Buffer.from(head.subarray(0, 2)).toString("hex");
  const encoding = mark === "fffe" ? "utf-16le" : mark === "feff" ? "utf-16be" : "latin1";
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(head, { stream: true });
    return BINARY.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/**
 * Detects the type with random access, which TIFF and ZIP-based formats need. The library reads from a fake Blob that
 * serves `pieces`. If it asks for other bytes, their offset is returned as `needs`.
 */
async function detectIn({ sizeBytes, pieces }: ContentView): Promise<DetectedType> {
  let needs: number | undefined;
  const slice = (start: number, end: number): Blob => {
    const piece = pieces.find(({ offset, bytes }) => offset <= start && end <= offset + bytes.length);
    if (piece) return new Blob([piece.bytes.slice(start - piece.offset, end - piece.offset)]);
    needs ??= start;
    throw new Error("these bytes were not given");
  };
  const found = await fileTypeFromBlob({ size: sizeBytes, type: "", slice } as Blob).catch(() => undefined);
  return needs === undefined ? { type: found?.mime } : { needs };
}
