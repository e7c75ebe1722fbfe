import type { SyncChange, SyncSummary } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import type { CommandContext } from "../command-context.js";
import { Narrowings } from "../narrowings.js";

export interface ReportFlags {
  readonly dryRun?: boolean | undefined;
  readonly verbose?: boolean | undefined;
}

const PAGE_SIZE = 1_000;
const DONE = { add: "added", replace: "replaced", update: "updated", delete: "deleted" } as const;

/** Lists the changes: always with --json, otherwise only with --dry-run or --verbose. */
export async function listChanges(
  { output }: CommandContext,
  changes: readonly SyncChange[],
  { dryRun, verbose }: ReportFlags,
): Promise<void> {
  if (!output.json && !dryRun && !verbose) return;
  const documentOf = ({ narrowedMode: _, ...change }: SyncChange) => ({ event: "change", ...change });
  const lineOf = ({ action, path, type }: SyncChange): string =>
    `${dryRun ? `would ${action}` : DONE[action]} ${path}${type === "directory" ? "/" : ""}`;
  for (let at = 0; at < changes.length; at += PAGE_SIZE)
    await output.items(changes.slice(at, at + PAGE_SIZE), documentOf, lineOf);
}

/** Names the entries that got a narrower mode, and returns their count for the last document. */
export async function listNarrowed(
  { output }: CommandContext,
  changes: readonly SyncChange[],
  { dryRun }: ReportFlags,
) {
  const narrowings = new Narrowings(output, dryRun);
  for (const { path, narrowedMode } of changes)
    if (narrowedMode !== undefined) await narrowings.add(path, narrowedMode);
  return narrowings.end();
}

/** The counts of a plan, as JSON and as text. */
export function summaryOf({ changes, unchanged, notices }: SyncSummary, { dryRun = false }: ReportFlags) {
  const counts = { added: 0, replaced: 0, updated: 0, deleted: 0, unchanged };
  for (const { action } of changes) counts[DONE[action]] += 1;
  const sentBytes = changes.reduce((sum, change) => sum + change.sentBytes, 0);
  const parts = Object.entries(counts).flatMap(([word, number]) =>
    number > 0 || word === "unchanged" ? `${number} ${dryRun && word !== "unchanged" ? "would be " : ""}${word}` : [],
  );
  const line = `${parts.join(", ")}; ${sizeText(sentBytes)} ${dryRun ? "to send" : "sent"}`;
  const uncopied = notices.flatMap((notice) => ("uncopied" in notice ? notice.uncopied : [])).at(-1);
  return { document: { event: "end", dryRun, ...counts, sentBytes, ...uncopied }, line };
}
