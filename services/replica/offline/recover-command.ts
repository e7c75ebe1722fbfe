import type { Config } from "../../config/config.js";
import { counted } from "../../integrity/repair/report.js";
import { EXIT_LEFT } from "../../model/exit-codes.js";
import { causeOf, refusalOf } from "../refusals.js";
import { type Recovered, recoverVolume } from "./recover-volume.js";

const refusedText = ([first, ...others]: readonly string[]): string =>
  first === undefined
    ? ""
    : `; the file system refuses to change ${JSON.stringify(first)}${others.length > 0 ? ` and ${others.length} more` : ""}, where a right, a flag or a mount is in the way`;

function sentenceOf(recovered: Recovered): string {
  switch (recovered) {
    case "CURRENT":
      return "is up to date: it was recovered since this host started";
    case "NEW":
      return "is up to date: nothing on it was changed before this host started";
    case "KEPT":
      return "is a network volume: its server keeps what it acknowledged, and there is nothing to recover. For a disk of this host, set volumeKind to local";
    case "NO_VOLUME":
      return "holds no volume, so there is nothing to recover";
    default: {
      const { paths, republished, leftOut, refused = [] } = recovered;
      const left = leftOut > 0 ? `, and left out ${leftOut} changes that were never acknowledged` : "";
      return `is recovered: of ${counted(paths, "file")} changed last before this host started, ${republished} had gone back and ${republished === 1 ? "is" : "are"} as acknowledged again${left}${refusedText(refused)}`;
    }
  }
}

/** Runs `main.js recover`: prints one line about the result, and returns the exit code. */
export async function runRecover(config: Config): Promise<number> {
  const { volumeRoot } = config;
  try {
    process.stdout.write(`${volumeRoot} ${sentenceOf(await recoverVolume(config))}\n`);
    return 0;
  } catch (error) {
    const advice = refusalOf(error, volumeRoot, config.historyRoot)?.advice;
    const next = advice ?? "Nothing is lost; run this again when the cause is gone.";
    process.stderr.write(
      `${volumeRoot} is not recovered: ${advice ? (error as Error).message : causeOf(error)}\nFiles changed last may be as they were before. ${next}\n`,
    );
    // EXIT_LEFT (70) tells a supervisor that running the command again is safe and may succeed.
    return EXIT_LEFT;
  }
}
