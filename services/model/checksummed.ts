/**
 * The length of a checksum line: a SHA-256 in hex, and a newline. The manifest and the files of jobs are stored as such
 * a line, followed by the text that it protects.
 */
import { hash } from "node:crypto";

const LINE_BYTES = 65;

export const withChecksum = (text: string): string => `${hash("sha256", text)}\n${text}`;

/** Returns the text after the checksum line; undefined if the checksum does not match. */
export function checkedText(bytes: Buffer): string | undefined {
  const text = bytes.subarray(LINE_BYTES);
  return bytes.toString("latin1", 0, LINE_BYTES) === `${hash("sha256", text)}\n` ? text.toString() : undefined;
}
