import { globSync, readFileSync, writeFileSync } from "node:fs";
import type { Finding } from "../../../services/integrity/verify/finding.js";
import type { VerifyDependencies } from "../../../services/integrity/verify/scope.js";
import { Verification, type VerificationOptions } from "../../../services/integrity/verify/verification.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { listOf } from "../../history/packs/fixture.js";
import type { Core } from "../../support/core.js";

/** Settings with which a few kilobytes make objects, and journals are short. */
export const SMALL = { inlineBytesMax: 1024, journalGrowBytes: 4096, journalReserveBytes: 512, recordBytesMax: 65_536 };

export const NO_INCIDENTS = {
  report() {},
  all: async () => [],
  keep: async () => true,
  end: async () => true,
  remove: async () => undefined,
};

export function findingsOf(parts: VerifyDependencies, wanted: Partial<VerificationOptions> = {}): Promise<Finding[]> {
  const { signal } = new AbortController();
  return listOf(
    new Verification(parts, { ...SMALL, tree: "", dryRun: false, bytesPerSecond: 0, signal, ...wanted }).findings(),
  );
}

/** The files below `.safefile/` that match. */
export const stored = (root: string, pattern: string): string[] => globSync(`${root}/.safefile/${pattern}`).sort();

/** Flips a bit in place, and returns the bytes from before. A negative offset counts from the end. */
export function flip(file: string, offset: number): Buffer {
  const before = readFileSync(file);
  writeFileSync(file, before.with(offset, before.at(offset)! ^ 4));
  return before;
}

export async function revisionOf({ revisions, store }: Core, path: string, revision: number): Promise<Buffer> {
  return Buffer.concat(await listOf(store.read((await revisions.find(path as FilePath, revision)).content!)));
}
