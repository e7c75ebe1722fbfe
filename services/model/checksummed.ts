/** Text preceded by a line with its SHA-256: the format of the manifest, of job files and of plan pages. */
import { hash } from "node:crypto";

const LINE_BYTES = 65;

export const withChecksum = (text: string): string => `${hash("sha256", text)}\n${text}`;

/** Returns the text after the checksum line; undefined if the checksum does not match. */
export function checkedText(bytes: Buffer): string | undefined {
  const text = bytes.subarray(LINE_BYTES);
  return bytes.toString("latin1", 0, LINE_BYTES) === `${hash("sha256", text)}\n` ? text.toString() : undefined;
}
