import { isUtf8 } from "node:buffer";
import { types } from "node:util";

/** Bytes, or a text that is written in UTF-8. */
export type Content = Uint8Array | string;

/** Converts content to bytes; `path` is for the error. Rejects a lone surrogate, which Node would write as U+FFFD. */
export function bytesOf(content: Content, path: string): Uint8Array {
  if (types.isUint8Array(content)) return content;
  if (typeof content !== "string") throw new TypeError(`the data of ${path} must be a Uint8Array or a string`);
  if (content.isWellFormed()) return Buffer.from(content);
  throw new TypeError(
    `The text for ${path} has half of a surrogate pair, which UTF-8 cannot hold. Nothing was changed.`,
  );
}

/** The text of a file. It keeps a byte-order mark and its line ends, so that writing it gives the same bytes. */
export function textIn(bytes: Uint8Array, path: string): string {
  if (isUtf8(bytes)) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  throw new TypeError(
    `${path} is not text in UTF-8. Nothing was changed; use read() or update(), which take any bytes.`,
  );
}
