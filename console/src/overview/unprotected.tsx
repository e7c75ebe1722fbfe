import { Code } from "@connectrpc/connect";
import { Protection } from "#gen/capture_service_pb.js";
import { hasCode } from "../data/api.js";
import { linkTo } from "../data/route.js";
import { type Scan, useScan } from "../data/scan.js";
import { count, counted, visible } from "../parts/format.js";
import { PathLink } from "../parts/text.js";
import { noStatus, readStatus, type TreeStatus } from "../protection/tree-status.js";
import { awaited, type Finding } from "./finding.js";

interface Compared {
  readonly path: string;
  readonly status: TreeStatus;
  isDone?: boolean;
  error?: unknown;
}

/** Compares the trees with their history, one after the other. */
export const useComparisons = (paths: readonly string[]): Scan<Compared[]> =>
  useScan(
    (): Compared[] => paths.map((path) => ({ path, status: noStatus() })),
    async (found, signal, show) => {
      for (const each of found) {
        await readStatus(each.path, each.status, signal, show).catch((error: unknown) => {
          signal.throwIfAborted();
          each.error = error;
        });
        each.isDone = true;
        show();
      }
    },
  );

export function unprotectedIn(compared: Compared): Finding {
  const { path, error } = compared;
  const { level, text } = judged(compared);
  const link = !error && level !== "good" && <a href={linkTo("files", { path, view: "protection" })}>See which</a>;
  return {
    level,
    text: (
      <>
        {path && <PathLink path={path} />}
        {path && ": "}
        {text} {level !== "unknown" && link}
      </>
    ),
  };
}

function judged({ status: { counts }, isDone, error }: Compared): Finding {
  if (hasCode(error, Code.NotFound)) return { level: "info", text: "Nothing is there." };
  if (hasCode(error, Code.PermissionDenied))
    return { level: "unknown", text: "Not known, because you may not read all of this tree." };
  if (error || !isDone || !counts)
    return awaited(error, `Comparing with the history: ${count(counts?.entriesExamined ?? 0)} entries so far…`);
  if (counts.gone) return { level: "bad", text: "The tree is gone." };
  const { entriesExamined, entriesUnprotected, entriesChanged, entriesDeleted, entriesFailed } = counts;
  const excluded = counts.storedExclude.length > 0 ? " What schedules exclude does not count." : "";
  if (counts.protection === Protection.COMPLETE || counts.protection === Protection.FILES) {
    const text =
      counts.protection === Protection.FILES
        ? `No file, only the modes and owners of ${count(entriesUnprotected)} of the directories.`
        : "Nothing.";
    if (counts.restoreWarnings.length > 0)
      return { level: "warn", text: `${text} But ${visible(counts.restoreWarnings.join("; "))}.` };
    return { level: "good", text: `${text} ${counted(entriesExamined, "path")} compared.${excluded}` };
  }
  const parts = Object.entries({
    "without history": entriesUnprotected,
    "changed outside": entriesChanged,
    "deleted outside": entriesDeleted,
    "that no capture can store": entriesFailed,
  }).flatMap(([words, paths]) => (paths > 0n ? `${count(paths)} ${words}` : []));
  const all = entriesExamined + entriesDeleted;
  const isOrdinary = counts.protection === Protection.PENDING;
  const text = `Of ${counted(all, "path")}: ${parts.join(", ")}.${isOrdinary ? " The next capture stores them." : ""}`;
  return { level: isOrdinary ? "info" : "warn", text: text + excluded };
}
