import type { Config } from "../../config/config.js";
import { NamedFileError } from "../../config/named-files.js";
import { PackRefusedError } from "../../history/packs/pack.js";
import { PackKeyError } from "../../history/store/locked-packs.js";
import { alarmLinesOf } from "../../mirror/rebuild/alarms.js";
import { type RebuiltVolume, rebuild } from "../../mirror/rebuild/rebuild.js";
import { many, type RebuildProgress, RebuildReport, sizeText, timeText } from "../../mirror/rebuild/report.js";
import { otherWayOf, RebuildRefusedError, type RebuildRequest } from "../../mirror/rebuild/request.js";
import { MirrorFileUnreadableError } from "../../mirror/stores/store.js";
import { EXIT_CONFIG, EXIT_FAILED, EXIT_LEFT, EXIT_PARTIAL } from "../../model/exit-codes.js";
import { restoreCommand } from "../../model/repair-advice.js";
import { isWhole } from "../../model/snapshot.js";
import { FormatError } from "../../storage/protocol/format.js";
import { giveControlAway } from "../../volume/store/control-owner.js";
import { VolumeRefusedError } from "../../volume/volume.js";
import { readPackKeys } from "../pack-keys.js";
import { causeOf } from "../refusals.js";

/**
 * The interval between progress updates. On a terminal each update overwrites the last; otherwise each is a new line.
 */
const PROGRESS_MS = { terminal: 250, log: 5_000 };
const REFUSALS = [RebuildRefusedError, VolumeRefusedError, NamedFileError, FormatError, PackRefusedError, PackKeyError];
const CLEAR_LINE = "\r\u001b[K";

function progressText({ step, done, doneBytes, total, totalBytes }: RebuildProgress): string {
  const share = `${Math.floor((100 * doneBytes) / Math.max(1, totalBytes))} % of ${sizeText(totalBytes)}`;
  const of = (noun: string): string => `${done.toLocaleString("en")} of ${many(total, noun)}`;
  if (step === "search") return total === 0 ? "listing the mirror" : `looking for the state: ${of("state")}`;
  if (step === "fetch") return `fetching the history: ${share}, ${of("file")}`;
  if (step === "plan") return `listing the files: ${many(done, "path")}`;
  if (step === "audit") return `fetching the audit trail: ${sizeText(doneBytes)}`;
  return step === "write" ? `writing the live files: ${share}, ${of("file")}` : "flushing";
}

function summaryOf(rebuilt: RebuiltVolume, root: string, losses: number, tookMs: number): string[] {
  const { files, links, directories, sizeBytes, unrecorded, unowned, manifest, tree, snapshot, behindHeads } = rebuilt;
  const revisions = manifest.packs.reduce((sum, { counts, changes }) => sum + (counts?.revisions ?? changes), 0);
  const entries = [many(links, "link"), many(directories, "directory", "directories")];
  const kept = [many(manifest.policies.length, "policy", "policies"), many(manifest.pins.length, "pin")];
  const lines = [
    !rebuilt.keepsFiles &&
      `Wrote ${many(files, "file")} (${sizeText(sizeBytes)}), ${entries.join(" and ")} in ${(tookMs / 1000).toFixed(1)} s.`,
    `The history has ${many(revisions, "revision")}, ${kept.join(", ")} and ${many(manifest.catalog.totals.snapshots, "snapshot")}.`,
    unrecorded > 0 &&
      `The rights of ${many(unrecorded, "directory", "directories")} are not known: see the lines "closed" above.`,
    unowned > 0 &&
      `${many(unowned, "entry", "entries")} got this user as owner: only root may give files to other users.`,
    snapshot &&
      `${JSON.stringify(snapshot.path || ".")} is as in the snapshot ${snapshot.name} of ${timeText(snapshot.timeMs)}.`,
    snapshot && !isWhole(snapshot) && "That snapshot may lack files that were not captured.",
    ...alarmLinesOf(rebuilt),
    behindHeads > 0 &&
      `${many(behindHeads, "path has", "paths have")} later revisions. \`safefile status\` lists what differs, and \`safefile capture\` records it.`,
    tree !== "" &&
      `Only ${JSON.stringify(tree)} has live files. \`safefile restore --as-of ${timeText(Date.now())} PATH\` brings others back.`,
    tree !== "" &&
      rebuilt.schedules > 0 &&
      "The schedules are left out: a capture would record all other files as deleted.",
    ...(rebuilt.inPlace ? inPlaceLines(rebuilt) : []),
    !rebuilt.inPlace &&
      "It is a new volume, which the old mirror refuses. Give its replicas a new mirrorUrl; a directory for that must exist.",
    `${root} is rebuilt. It has all that was acknowledged before ${timeText(rebuilt.timeMs)}${losses > 0 ? ', but for the lines "lost" above' : ""}.`,
  ];
  return lines.filter((line) => typeof line === "string");
}

function inPlaceLines({ timeMs, rebuiltMs = timeMs, schedules, keepsFiles, keepsHistory }: RebuiltVolume): string[] {
  const lines = [
    keepsHistory
      ? `The history may lack changes after ${timeText(timeMs)}, also those that a capture has found.`
      : `The history lacks all changes after ${timeText(timeMs)}, if there were any.`,
    `The volume has its old id${keepsHistory ? "" : ", its mirror"} and ${many(schedules, "schedule")}. Start the replicas as before.`,
  ];
  const files =
    "The directory was not empty, so no live file was written or changed. If files are damaged or missing, start the " +
    `replicas and run ${restoreCommand(rebuiltMs)}. With --dry-run, that lists all that differs from the history. ` +
    "Outside captured trees, it neither checks nor changes files that have no revision.";
  return keepsFiles ? [...lines, files] : lines;
}

function adviceOf(error: unknown): string {
  const again = " Run the same command again when the cause is gone: it goes on.";
  if (!(error instanceof MirrorFileUnreadableError)) return again;
  const restore =
    " Restore all archived objects of the mirror, as with `aws s3api restore-object`; that may take hours.";
  return `${error.isArchived ? restore : ""}${again} --allow-incomplete does without what cannot be read.`;
}

/** Runs `main.js rebuild`: prints progress and summary, and returns the exit code. */
export async function runRebuild(config: Config, request: RebuildRequest): Promise<number> {
  const { stdout, stderr } = process;
  const { volumeRoot: directory, volumeKind, historyRoot, incarnationDeadMs } = config;
  // Ignore write errors such as EPIPE, so that a closed pipe does not abort the rebuild.
  for (const stream of [stdout, stderr]) stream.on("error", () => undefined);
  const clear = (): unknown => stderr.isTTY && stderr.write(CLEAR_LINE);
  const print = (stream: NodeJS.WriteStream, text: string): Promise<unknown> => {
    clear();
    return new Promise((resolve) => stream.write(`${text}\n`, resolve));
  };
  const report = new RebuildReport((line) => void print(stdout, line));
  const show = (): void => {
    clear();
    const text = progressText(report.progress);
    stderr.write(stderr.isTTY ? text.slice(0, (stderr.columns || 80) - 1) : `${text}\n`);
  };
  const showing = setInterval(show, PROGRESS_MS[stderr.isTTY ? "terminal" : "log"]);
  const startMs = performance.now();
  try {
    const keys = await readPackKeys(config);
    const rebuilt = await rebuild(
      { directory, volumeKind, historyRoot, keys, incarnationDeadMs },
      request,
      report,
    ).finally(() => clearInterval(showing));
    // If root ran the rebuild, chown `.safefile` to the user that runs the replicas. `given` is that user's id, or an
    // error message. The error must not reach the outer `catch`, which would advise repeating the finished rebuild.
    const given = await giveControlAway(directory, historyRoot).catch((error: unknown) => causeOf(error).trim());
    if (typeof given === "number")
      await print(
        stdout,
        `.safefile belongs to user ${given}${request.inPlace ? "" : ", as the directory does"}. Run the replicas as that user.`,
      );
    const otherWay = report.losses > 0 && otherWayOf(request).trim();
    if (otherWay) await print(stdout, `${otherWay} That needs another directory.`);
    await print(stdout, summaryOf(rebuilt, directory, report.losses, performance.now() - startMs).join("\n"));
    if (typeof given !== "string") return report.losses > 0 ? EXIT_FAILED : rebuilt.unrecorded > 0 ? EXIT_PARTIAL : 0;
    const advice = "Give it to the replicas' user with `chown -Rh` before they start; do not rebuild again";
    await print(stderr, `.safefile still belongs to root. ${advice}. The cause: ${given}`);
    return EXIT_FAILED;
  } catch (error) {
    const isRefused = REFUSALS.some((type) => error instanceof type);
    const why = (isRefused ? (error as Error).message : causeOf(error)).replace(/\.?$/, ".");
    const isLocked = error instanceof PackRefusedError && why.includes("encrypted");
    const next = isRefused ? (isLocked ? " Name that file with --key-file." : "") : adviceOf(error);
    // Flush stdout: the process exits next, and a pipe may not have accepted the earlier lines yet.
    await new Promise((resolve) => stdout.write("", resolve));
    await print(stderr, `${directory} is not rebuilt: ${why}${next}`);
    return isRefused ? EXIT_CONFIG : EXIT_LEFT;
  }
}
