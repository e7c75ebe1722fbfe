import type { Config } from "../../config/config.js";
import { many, sizeText } from "../../mirror/rebuild/report.js";
import { EXIT_CONFIG, EXIT_CUT_OFF, EXIT_LEFT } from "../../model/exit-codes.js";
import { hasControl } from "../../volume/is-volume.js";
import { Reserve } from "../../volume/reserve/reserve.js";
import { openRoots } from "../../volume/store/history-directory.js";
import type { StoreCopy } from "../../volume/store/store-copy.js";
import { HistoryRootError } from "../../volume/volume.js";
import { causeOf, refusalOf } from "../refusals.js";
import { HistoryMove } from "./history-move.js";
import { packJournals } from "./pack-journals.js";

const PROGRESS_MS = 5_000;

const copied = ({ files, sizeBytes }: StoreCopy): string => `Copied ${many(files, "file")} (${sizeText(sizeBytes)})`;

/** The journals stay in `.safefile`, so their changes reach the history root only in packs. */
async function hasPacked(config: Config): Promise<boolean> {
  const warn = (what: string, error: unknown) => process.stderr.write(`${what}: ${causeOf(error)}\n`);
  try {
    await packJournals(config, warn);
    return true;
  } catch (error) {
    warn("The history root lacks the newest changes", error);
    process.stderr.write("Keep the disk of the files, and run the command again when the cause is gone.\n");
    return false;
  }
}

/** Runs `main.js move-history`, and returns the exit code. */
export async function runMoveHistory(config: Config, isBack: boolean): Promise<number> {
  const { volumeRoot, historyRoot } = config;
  const { stdout, stderr } = process;
  // Ignore write errors such as EPIPE, so that a closed pipe does not abort the move.
  for (const stream of [stdout, stderr]) stream.on("error", () => undefined);
  try {
    if (historyRoot === undefined) throw new HistoryRootError("Name the history root with --history.");
    if (!(await hasControl(volumeRoot))) throw new HistoryRootError("It holds no volume. Is a mount missing?");
    const { volume } = await Reserve.open(await openRoots(config), config);
    const move = new HistoryMove(volume, config, isBack);
    const showing = setInterval(() => stderr.write(`${copied(move.copy)} so far.\n`), PROGRESS_MS);
    const hasMoved = await move.run().finally(() => clearInterval(showing));
    await volume.close();
    const isWhole = isBack || (await hasPacked(config));
    const where = isBack ? "its .safefile" : historyRoot;
    const next = isBack ? "without historyRoot" : "with that as historyRoot";
    if (hasMoved) stdout.write(`${copied(move.copy)}.\n`);
    stdout.write(`The history of ${volumeRoot} is in ${where}. Start the replicas ${next}.\n`);
    return isWhole ? 0 : EXIT_CUT_OFF;
  } catch (error) {
    const refusal = refusalOf(error, volumeRoot);
    const undo = `To undo the move, run it ${isBack ? "without" : "with"} --back.`;
    const next = refusal ? refusal.advice : `Nothing is lost. Run the command again when the cause is gone. ${undo}`;
    stderr.write(`The history of ${volumeRoot} is not moved: ${refusal?.error ?? causeOf(error)}\n`);
    if (next) stderr.write(`${next}\n`);
    return refusal ? EXIT_CONFIG : EXIT_LEFT;
  }
}
