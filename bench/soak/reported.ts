import { timestampMs } from "@bufbuild/protobuf/wkt";
import type { Revision } from "@safefile/client";

/** A revision as the service reported it, in the answer to a change or in a history. */
export interface Reported {
  readonly path: string;
  readonly revision: number;
  /** The request that made the revision, from its label. "" without that label. */
  readonly id: string;
  /** In hex. "" if the revision has no content, such as a delete. */
  readonly sha256: string;
  readonly timeMs?: number;
}

export const reportedBy = ({ path, revision, labels, sha256, createTime }: Revision): Reported => ({
  path,
  revision: Number(revision),
  id: labels.id ?? "",
  sha256: Buffer.from(sha256).toString("hex"),
  timeMs: createTime && timestampMs(createTime),
});

/** Whether retention may have removed this revision by now. */
export const hasExpired = ({ timeMs = Date.now() }: Reported, retentionMs: number): boolean =>
  timeMs + retentionMs < Date.now();

export const describe = ({ revision, id, sha256 }: Reported): string =>
  `revision ${revision} by ${id || "nobody here"}, ${sha256 === "" ? "without content" : `SHA-256 ${sha256}`}`;
