import { createHash } from "node:crypto";
import { isText } from "../../capture/verdicts/verdict.js";
import type { ReadRange } from "../../volume/scan/sample.js";

/** The files that a commit replaces wholly: the index, a ref, and the message. */
const STATE = /(?:^|\/|\.)git\/(?:.*\/)?(?:(index)|((?:[A-Z_]*HEAD|refs\/.+))|[A-Z_]*MSG)$/;
const REF = /^([\da-f]{40}|[\da-f]{64}|ref: refs\/\S+)\n$/;
/** The index of about 150,000 files. A larger one is judged as any other file. */
const BYTES_MAX = 16 * 1024 * 1024;

/** Whether the content of such a file is well-formed. An index ends with its own digest (gitformat-index). */
export async function isWrittenByGit(path: string, { sizeBytes, read }: { sizeBytes: number; read: ReadRange }) {
  const [state, index, ref] = STATE.exec(path) ?? [];
  if (!state || sizeBytes > BYTES_MAX) return false;
  const bytes = await read(0, sizeBytes);
  if (!index) return ref ? REF.test(bytes.toString("latin1")) : isText(bytes);
  return Object.entries({ sha1: 20, sha256: 32 }).some(([hash, length]) =>
    createHash(hash).update(bytes.subarray(0, -length)).digest().equals(bytes.subarray(-length)),
  );
}
