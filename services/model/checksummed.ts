/** Text behind a line with its SHA-256: the form of the manifest, of the files of jobs, and of the pages of a plan. */
import { hash } from "node:crypto";

const LINE_BYTES = 65;

export const withChecksum = (text: string): string => `${hash("sha256", text)}\n${text}`;

/** Undefined when the line does not fit the text. */
export function checkedText(bytes: Buffer): string | undefined {
  const text = bytes.subarray(LINE_BYTES);
  return bytes.toString("latin1", 0, LINE_BYTES) === `${hash("sha256", text)}\n` ? text.toString() : undefined;
}
