import { type Mirror, type MirrorCounts, SafefileError } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, count } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { Progress } from "./progress.js";
import { agrees } from "./question.js";
import { msOf, timeText } from "./shown.js";
import { uncapturedIn, uncapturedText } from "./uncaptured.js";

/** After `mirror wait` has timed out, the deadline of the status call that finds the reason. */
const STATUS_MS = 5_000;

const secondsText = (ms: number): string => `${Math.ceil(ms / 1_000)} s`;

function documentOf(mirror: Mirror) {
  const { url, shipperIncarnation, problem, refused, expiryProblem } = mirror;
  const [lagMs = 0, lagMsMax = 0, keepMs = 0] = [mirror.lag, mirror.lagMax, mirror.keep].map(
    (each) => each && msOf(each),
  );
  const times = { completeTime: timeText(mirror.completeTime), stateTime: timeText(mirror.stateTime) };
  const bytesPending = Number(mirror.bytesPending);
  return { url, shipperIncarnation, ...times, lagMs, lagMsMax, keepMs, bytesPending, problem, refused, expiryProblem };
}

/** `mirror status` */
export async function mirrorStatus(context: CommandContext): Promise<void> {
  const { client, output, signal } = context;
  const mirror = { ...documentOf(await client.getMirror({ signal })), uncaptured: await uncapturedIn(context) };
  const { url, completeTime, stateTime, lagMs, lagMsMax, bytesPending, problem, expiryProblem } = mirror;
  const rows = {
    mirror: url,
    "complete to": completeTime ?? "nothing has arrived yet",
    lag: `${secondsText(lagMs)}, of ${secondsText(lagMsMax)} at most`,
    "newest state": stateTime,
    "live files": uncapturedText(mirror.uncaptured, output),
    "to send": bytesPending > 0 && sizeText(bytesPending),
    shipper: mirror.shipperIncarnation,
    problem,
    expiry: expiryProblem,
  };
  await output.result(mirror, ...Object.entries(rows).flatMap(([name, text]) => (text ? name.padEnd(14) + text : [])));
  if (mirror.refused) throw new CliError("The mirror does not take the history of this volume.");
  if (lagMs > lagMsMax) throw new CliError("The mirror lags by more than mirrorMs.");
  if (problem) throw new CliError("The last attempt to complete the mirror has failed.");
}

/** `mirror wait` */
export async function waitForMirror(context: CommandContext): Promise<void> {
  const { client, output, timeoutMs, signal } = context;
  const explain = async (error: unknown): Promise<never> => {
    if (!(error instanceof SafefileError) || error.status !== "DEADLINE_EXCEEDED") throw error;
    const status = await client.getMirror({ deadlineMs: STATUS_MS, signal }).catch(() => Promise.reject(error));
    const { problem, bytesPending } = documentOf(status);
    const work =
      bytesPending > 0
        ? `${sizeText(bytesPending)} are left to send.`
        : "The replica is packing the newest changes, or listing the mirror.";
    const sentence = `The mirror is not up to date yet. ${problem || work} Give it more time with --timeout.`;
    throw new CliError(sentence, EXIT.unavailable, { cause: error });
  };
  const mirror = documentOf(await client.waitForMirror({ deadlineMs: timeoutMs, signal }).catch(explain));
  const uncaptured = await uncapturedIn(context);
  const line = `${mirror.url} has all that was acknowledged before ${mirror.completeTime}`;
  await output.result({ ...mirror, uncaptured }, line);
  const lacksAny = uncaptured.files > 0 || !uncaptured.isCounted || uncaptured.storedExclude?.length;
  if (lacksAny) output.note(`live files: ${uncapturedText(uncaptured, output)}`);
}

/** `mirror verify` */
export async function verifyMirror(context: CommandContext, flags: { all?: boolean; dryRun?: boolean }): Promise<void> {
  const { client, output, signal } = context;
  let progress: Progress | undefined;
  let summary: MirrorCounts | undefined;
  try {
    for await (const { event } of client.verifyMirror({ allStates: flags.all, dryRun: flags.dryRun, signal })) {
      if (event.case === "summary") summary = event.value;
      if (event.case === "progress") {
        progress ??= new Progress(output, "verify", context.progress);
        const bytesDone = Number(event.value.bytes);
        const bytesTotal = Number(event.value.bytesTotal);
        await progress.update({ bytesDone, bytesTotal, filesDone: 0, filesTotal: 0 });
      }
      if (event.case === "finding") {
        // Stop the progress bar, so that a new one starts below the printed line.
        progress?.stop();
        progress = undefined;
        const { key, missing, repaired, message } = event.value;
        const problem = repaired ? "repaired" : missing ? "missing" : "corrupt";
        await output.item({ event: "finding", key, missing, repaired, message }, `${problem}  ${message}`);
      }
    }
  } finally {
    progress?.stop();
  }
  if (!summary) throw new CliError("The verification ended before it had read everything.");
  const states = Number(summary.states);
  const files = Number(summary.files);
  const bytes = Number(summary.bytes);
  const repaired = Number(summary.repaired);
  const damaged = Number(summary.damaged);
  const found = repaired + damaged > 0 ? `${repaired} repaired, ${damaged} damaged` : "no damage";
  await output.item(
    { event: "summary", states, files, bytes, repaired, damaged },
    `verified ${count(states, "state")} and ${count(files, "file")}, ${sizeText(bytes)}: ${found}`,
  );
  if (damaged > 0)
    throw new CliError(
      `The mirror is damaged.${flags.dryRun ? " Without --dry-run, what the volume has is sent again." : ""}`,
    );
  if (states + repaired === 0) throw new CliError(`The mirror has no state. Run ${output.proposal`mirror wait`}.`);
}

/** `mirror prune` */
export async function pruneMirror(context: CommandContext, flags: { yes?: boolean }): Promise<void> {
  const { client, output, timeoutMs, signal } = context;
  if (!flags.yes) {
    const what =
      "This removes all earlier states from the mirror, and with them the way back from a wrong prune or delete.";
    if (!output.isAttended) throw new CliError(`${what} Nothing was removed; give --yes.`, EXIT.usage);
    output.note(what);
    if (!(await agrees(context))) throw new CliError("Nothing was removed.");
  }
  const answer = await client.pruneMirror({ deadlineMs: timeoutMs, signal });
  const statesRemoved = Number(answer.statesRemoved);
  const filesRemoved = Number(answer.filesRemoved);
  const bytesRemoved = Number(answer.bytesRemoved);
  await output.result(
    { statesRemoved, filesRemoved, bytesRemoved },
    `removed ${count(statesRemoved, "earlier state")} and ${count(filesRemoved, "file")} from the mirror, ${sizeText(bytesRemoved)}`,
  );
}
