import { execFileSync } from "node:child_process";
import { loadavg } from "node:os";
import { Restic } from "../contenders/restic.js";
import { LeftOutError } from "../peers.js";
import { machine, mayRecord, publish } from "../results.js";

const { env } = process;
const VARIABLES = ["TREE", "ROWS", "FILES", "ROUNDS", "RESTIC", "MERGE", "ON"];

interface Section {
  readonly title: string;
  /** On the file system that was measured. */
  readonly directory: string;
  /** Each with its version. */
  readonly peers: readonly string[];
  readonly notes: readonly (string | undefined)[];
  readonly columns: readonly string[];
  readonly lines: readonly string[];
}

export function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

/** What the variables of `make bench CASE=trees` and `make bench CASE=share` ask for. */
export class Choice<Row extends string> {
  readonly files: number;
  readonly rounds: number;
  readonly wanted: ReadonlySet<Row>;
  private readonly isRecorded: boolean;

  constructor(
    private readonly name: string,
    rows: readonly Row[],
    usual: { readonly files: number; readonly rounds: number; rows(files: number): readonly Row[] },
  ) {
    this.files = Number(env.FILES || usual.files);
    this.rounds = Number(env.ROUNDS || usual.rounds);
    this.wanted = new Set(env.ROWS ? (env.ROWS.split(",") as Row[]) : usual.rows(this.files));
    if (![this.files, this.rounds].every((count) => Number.isInteger(count) && count > 0))
      refuse("FILES and ROUNDS take a whole number from 1 on.");
    if ([...this.wanted].some((row) => !rows.includes(row))) refuse(`ROWS takes some of ${rows}.`);
    // A run of a part is mostly an experiment, and would replace the whole table.
    this.isRecorded = (env.RECORD ? env.RECORD === "1" : !env.ROWS && env.RESTIC !== "0") && mayRecord();
  }

  async restic(): Promise<Restic | undefined> {
    if (env.RESTIC === "0") return undefined;
    const restic = await Restic.installed();
    return restic instanceof LeftOutError ? refuse(`restic: ${restic.message}. RESTIC=0 runs without it.`) : restic;
  }

  /** Prints the table, and records it if that is wanted. */
  async report({ title, directory, peers, notes, columns, lines }: Section): Promise<void> {
    const fileSystem = execFileSync("findmnt", ["-fno", "FSTYPE", "-T", directory], { encoding: "utf8" }).trim();
    const settings = VARIABLES.flatMap((name) => (env[name] ? `${name}=${env[name]}` : []));
    const rounds = this.rounds === 1 ? "One round" : `Medians of ${this.rounds} rounds`;
    const beside = `, beside ${peers.join(" and ")}. The time of a peer includes a flush of the file system`;
    const section = [
      `## ${title}${fileSystem === "ext4" ? "" : `, on ${fileSystem.replace("fuse.glusterfs", "GlusterFS")}`}\n`,
      `${machine()}, load ${loadavg()[0]?.toFixed(1)}. Volume: ${env.SAFEFILE_BENCH_WHERE ?? fileSystem}.`,
      `\`${[`make bench CASE=${this.name}`, ...settings].join(" ")}\`\n`,
      `${rounds} at one replica${peers.length > 0 ? beside : ""}.`,
      ...notes.filter(Boolean),
      `\n| ${columns.join(" | ")} |`,
      `|${"---|".repeat(columns.length)}`,
      ...lines,
      "",
    ].join("\n");
    if (this.isRecorded) await publish(section);
    else process.stdout.write(section);
  }
}
