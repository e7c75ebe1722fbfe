import { type VerifyFinding, VerifyProblem, type VerifySummary } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, count, volumePath } from "./command-context.js";
import { CliError } from "./failure.js";
import { shellWord } from "./names.js";
import type { Output } from "./output.js";
import { Progress } from "./progress.js";
import { msOf, nameOf } from "./shown.js";

interface VerifyFlags {
  readonly dryRun?: boolean;
  readonly resume?: boolean;
  readonly rate?: number;
}

export async function verify(context: CommandContext, typed: string | undefined, flags: VerifyFlags): Promise<void> {
  const { client, output, signal } = context;
  const { dryRun, resume, rate } = flags;
  const path = volumePath(typed ?? "");
  let progress: Progress | undefined;
  let outside = 0;
  let hasBegun = false;
  let summary: VerifySummary | undefined;
  try {
    for await (const { event } of client.verifyStore({ path, dryRun, resume, bytesPerSecond: rate, signal })) {
      hasBegun = true;
      if (event.case === "summary") summary = event.value;
      if (event.case === "progress") {
        progress ??= new Progress(output, "verify", context.progress);
        await progress.update({
          bytesDone: Number(event.value.bytesDone),
          bytesTotal: Number(event.value.bytesTotal),
          filesDone: 0,
          filesTotal: 0,
        });
      }
      if (event.case === "finding") {
        if (event.value.problem === VerifyProblem.LIVE_DIFFERS) outside += 1;
        // Stop the progress bar, so that a new one starts below the printed line.
        progress?.stop();
        progress = undefined;
        await showFinding(output, event.value);
      }
    }
  } finally {
    progress?.stop();
    if (hasBegun && !summary && path === "" && !dryRun)
      output.note(`Not all was verified. Go on with ${output.proposal`verify --resume`}`);
  }
  if (!summary) throw new CliError("The verification ended before it had compared everything.");
  await showSummary(output, summary, outside);
  if (summary.damaged > 0n)
    throw new CliError(
      `The store is damaged. ${dryRun ? "Without --dry-run, what has another copy is repaired." : "The findings say what to do."}`,
    );
}

function showFinding(output: Output, finding: VerifyFinding): Promise<void> {
  const { path, storeName, message, repaired } = finding;
  const problem = nameOf(VerifyProblem, finding.problem);
  const revision = Number(finding.revision);
  const parts = [repaired ? "repaired" : problem, path && shellWord(path), revision && `revision ${revision}`, message];
  return output.item(
    { event: "finding", problem, path, revision, storeName, offset: Number(finding.offset), repaired, message },
    parts.filter(Boolean).join("  "),
  );
}

function showSummary(output: Output, summary: VerifySummary, outside: number): Promise<void> {
  const bytes = Number(summary.bytes);
  const revisions = Number(summary.revisions);
  const findings = Number(summary.findings);
  const repaired = Number(summary.repaired);
  const damaged = Number(summary.damaged);
  const durationMs = summary.duration ? msOf(summary.duration) : 0;
  const accepted = findings - repaired - damaged - outside;
  const found = `${count(findings, "finding")} (${repaired} repaired, ${damaged} damaged, ${accepted > 0 ? `${accepted} accepted, ` : ""}${outside} changed by other programs)`;
  return output.item(
    { event: "summary", bytes, revisions, findings, repaired, damaged, resumed: summary.resumed, durationMs },
    `${summary.resumed ? "resumed and " : ""}verified ${count(revisions, "revision")}, ${sizeText(bytes)}: ${findings > 0 ? found : "no damage"}`,
  );
}
