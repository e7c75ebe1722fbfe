import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { History } from "./history.js";

const BUILD = fileURLToPath(new URL("../../../test/linear/judge/build.sh", import.meta.url));
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

export interface Verdict {
  readonly isLinearizable: boolean;
  /**
   * The result for each path, one per line. For a path that is not linearizable it names the call that does not fit.
   */
  readonly reasons: string;
}

/** Runs a Go program with porcupine, a checker of linearizability. */
export class Judge {
  private constructor(private readonly program: string) {}

  /** Builds the judge. Returns a sentence with the reason when this machine cannot. */
  static build(): Judge | string {
    // The emulated machine of the NFS test cannot write to the checkout, and gets a judge that was built outside.
    if (process.env.SAFEFILE_TEST_JUDGE) return new Judge(process.env.SAFEFILE_TEST_JUDGE);
    const { status, stdout, stderr } = spawnSync("bash", [BUILD], { encoding: "utf8" });
    const said = stdout.trim();
    // On a machine with Go a failed build is an error.
    if (status === 2) throw new Error(`${said}\n${stderr}`);
    return status === 0 ? new Judge(said) : said;
  }

  /** Throws when `seconds` for each path are not enough for a decision. */
  judge({ lines }: Pick<History, "lines">, { seconds = 60, picture = "" } = {}): Verdict {
    const options = [`-limit=${seconds}s`, ...(picture ? [`-picture=${picture}`] : [])];
    const { status, stdout, stderr, error } = spawnSync(this.program, options, {
      input: lines,
      encoding: "utf8",
      maxBuffer: OUTPUT_BYTES_MAX,
    });
    if (status !== 0 && status !== 1) throw new Error(`the judge does not tell: ${error ?? ""}\n${stdout}${stderr}`);
    return { isLinearizable: status === 0, reasons: stdout };
  }
}
