import { execFile, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { endWithParent } from "../test/support/cleanup.js";
import { LeftOutError } from "./peers.js";

const BUILD = fileURLToPath(new URL("../../bench/generator/build.sh", import.meta.url));
/** Enough for the latencies of some million writes. */
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

/** The account at a server of S3, which listens on loopback for one run. */
export const S3_ROOT = { user: "safefile", password: "safefile-bench" };

/** The flags of bench/generator/main.go, which explains them and has their defaults. */
export interface Writes {
  readonly protocol?: "safefile" | "etcd" | "filer" | "s3";
  readonly addresses: readonly string[];
  readonly tokens?: readonly string[];
  readonly append?: boolean;
  readonly directory: string;
  readonly paths?: number;
  readonly size?: number;
  readonly callers?: number;
  readonly rate?: number;
  readonly ms?: number;
  readonly count?: number;
}

export interface Sent {
  readonly perSecond: number;
  /** One for each write that succeeded. */
  readonly latenciesMs: readonly number[];
  /** How many writes were beyond the caller's limit. */
  readonly refused: number;
}

/** Builds the program in a folder of bench/, and returns its path. Throws LeftOutError if Go is not installed. */
export function buildGo(folder: string): string {
  const { status, stdout, stderr } = spawnSync("bash", [BUILD, folder], { encoding: "utf8" });
  if (status === 1) throw new LeftOutError(stdout.trim());
  if (status !== 0) throw new Error(`bench/${folder} does not build:\n${stderr}`);
  return stdout.trim();
}

/** The load generator in Go. Node's client would take a quarter of two cores from the server that it measures. */
export class Generator {
  private constructor(private readonly program: string) {}

  /** Throws LeftOutError if Go is not installed. */
  static build(): Generator {
    return new Generator(buildGo("generator"));
  }

  /** Throws if a write fails, unless it was beyond the caller's limit. */
  async send({ ms, ...writes }: Writes): Promise<Sent> {
    // With a count alone, the count decides.
    const flags = Object.entries({ ...writes, for: ms === undefined ? "10m" : `${ms}ms` });
    const env = { ...process.env, GENERATOR_S3_USER: S3_ROOT.user, GENERATOR_S3_PASSWORD: S3_ROOT.password };
    const words = flags.map(([name, value]) => `-${name}=${value}`);
    const running = promisify(execFile)(this.program, words, { env, maxBuffer: OUTPUT_BYTES_MAX });
    endWithParent(running.child);
    const { seconds, ...sent } = JSON.parse((await running).stdout) as Omit<Sent, "perSecond"> & { seconds: number };
    return { ...sent, perSecond: sent.latenciesMs.length / seconds };
  }
}

/** The least of the values that `percent` of them do not exceed. */
export const percentile = (values: readonly number[], percent: number): number =>
  values.toSorted((left, right) => left - right)[Math.ceil((percent * values.length) / 100) - 1] ?? Number.NaN;
