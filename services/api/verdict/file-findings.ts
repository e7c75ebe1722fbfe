import { Protection } from "#gen/capture_service_pb.js";
import type { Comparison } from "./comparison.js";
import { counted, type Finding } from "./finding.js";

/** What a comparison means: how the files differ from their history, and what would stop their restore. */
export function fileFindings(comparison: Comparison): Finding[] {
  const { tree: path, outlook } = comparison;
  const level = outlook.directoriesUnrestorable > 0 ? "AT_RISK" : "ATTENTION";
  return [
    { topic: "FILES", path, ...differenceIn(comparison) },
    ...outlook.warnings.map((text): Finding => ({ topic: "RESTORE", level, text })),
  ];
}

function differenceIn({ protection, counts, hasExcludes }: Comparison): Pick<Finding, "level" | "text" | "answer"> {
  if (protection === Protection.GONE) return { level: "AT_RISK", text: "the tree is gone", answer: "A tree is gone" };
  const paths = counted(counts.examined + counts.deleted, "path");
  const excluded = hasExcludes ? "; what is excluded does not count" : "";
  if (protection === Protection.COMPLETE) return { level: "SAFE", text: `none of ${paths}${excluded}` };
  if (protection === Protection.FILES)
    return { level: "SAFE", text: `no file, only the modes and owners of ${counts.new} of ${paths}${excluded}` };
  const parts = Object.entries({
    "without history": counts.new,
    "changed outside": counts.changed,
    "deleted outside": counts.deleted,
    "that no capture can store": counts.failed,
  }).flatMap(([words, count]) => (count > 0 ? `${count.toLocaleString("en")} ${words}` : []));
  const text = `of ${paths}, ${parts.join(", ")}`;
  return protection === Protection.PENDING
    ? { level: "PENDING", text: `${text}; the next capture stores them${excluded}` }
    : { level: "AT_RISK", text: text + excluded };
}
