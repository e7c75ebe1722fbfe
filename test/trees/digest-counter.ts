/** Preloaded into each thread of a process. Notes the size of each input of SHA-256 in the file in COUNT_DIGESTS. */
import crypto from "node:crypto";
import { appendFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { isMainThread } from "node:worker_threads";

/** Paths and ids are shorter. */
const BYTES_MIN = 1024;

function note(algorithm: string, { length }: { length: number }): void {
  if (algorithm === "sha256" && length >= BYTES_MIN)
    appendFileSync(process.env.COUNT_DIGESTS!, `${isMainThread ? "loop" : "threads"} ${length}\n`);
}

const { createHash, hash } = crypto;
Object.assign(crypto, {
  hash(algorithm: string, data: Buffer, encoding: "hex") {
    note(algorithm, data);
    return hash(algorithm, data, encoding);
  },
  createHash: (algorithm: string) => counting(algorithm, createHash(algorithm)),
});
syncBuiltinESMExports();

function counting(algorithm: string, digest: crypto.Hash): crypto.Hash {
  const { copy, update } = digest;
  return Object.assign(digest, {
    copy: () => counting(algorithm, copy.call(digest)),
    update(...given: Parameters<typeof update>) {
      note(algorithm, given[0]);
      return update.apply(digest, given);
    },
  });
}
