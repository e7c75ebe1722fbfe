import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { languages } from "../../test/conformance/languages.js";
import type { Cleanup } from "../../test/support/cleanup.js";
import { run } from "../contenders/job.js";
import { startSafefile, unary } from "../contenders/safefile.js";
import { median } from "../load.js";
import { LeftOutError } from "../peers.js";
import { processorUs } from "../processor-time.js";
import { digits, ratioOf } from "../report.js";
import { ROUNDS } from "../settings.js";
import { type Calls, handTimer, libraryTimer, minioTimer, type Timer } from "./libraries-timer.js";

const MIB = 1024 * 1024;
const LARGE_BYTES = Number(process.env.SAFEFILE_BENCH_LARGE_MIB ?? 256) * MIB;
/** The large file of the first round, which is not counted: Node and Java compile their code in it. */
const WARM_BYTES = 32 * MIB;
const SMALL_BYTES = 1_000;
const LISTED = 1_000;
const LIBRARIES = ["typescript", "go", "python", "fsspec", "java", "rust"];
/** The replica is at rest when it uses no more than a tick of the processor in this time. */
const REST = { ms: 100, usMax: 10_000, triesMax: 30 };

interface Row extends Pick<Calls, "call" | "times"> {
  readonly title: string;
  /** A read finds what the write with the same name has left. */
  readonly name: string;
  /** The bytes of a file, or the entries of a listing. */
  readonly size: number;
  /** The contender in whose time the others are given. Without one, it is the first library. */
  readonly beside?: "MinIO" | "by hand";
}

const rowsOf = (largeBytes: number): Row[] => [
  { title: "upload", call: "upload", name: "large", size: largeBytes, times: 1, beside: "MinIO" },
  { title: "download", call: "download", name: "large", size: largeBytes, times: 1, beside: "MinIO" },
  { title: "write of 10 MB", call: "write", name: "10MB", size: 1e7, times: 3, beside: "by hand" },
  { title: "write of 1 MB", call: "write", name: "1MB", size: 1e6, times: 15, beside: "by hand" },
  { title: "write of 1 kB", call: "write", name: "1kB", size: SMALL_BYTES, times: 100, beside: "by hand" },
  { title: "read of 1 kB", call: "read", name: "1kB", size: SMALL_BYTES, times: 200 },
  { title: "listing of 1,000", call: "list", name: "listed", size: LISTED, times: 7 },
];

/** One contender's turn at one row. */
interface Turn {
  readonly title: string;
  readonly contender: string;
  readonly ms: number;
  readonly processorUs: number;
}

/** Each call gets new bytes, so that no store finds them among those that it has. */
async function sourcesOf({ size, times }: Row, directory: string): Promise<string[]> {
  const files = Array.from({ length: times }, (_, at) => path.join(directory, `source-${at}`));
  for (const file of files) await writeFile(file, randomBytes(size));
  return files;
}

/** No turn pays for what the one before has left to the replica or the kernel. */
async function rest(pid: number, directory: string): Promise<void> {
  for (let tries = 0; tries < REST.triesMax; tries++) {
    const startUs = processorUs(pid);
    await sleep(REST.ms);
    if (processorUs(pid) - startUs <= REST.usMax) break;
  }
  await run({ command: ["sync", "-f", directory] });
}

function tableOf(turns: readonly Turn[], libraries: readonly string[]): string {
  const of = (title: string, contender: string | undefined, field: "ms" | "processorUs" = "ms"): number[] =>
    turns.filter((turn) => turn.title === title && turn.contender === contender).map((turn) => turn[field]);
  const time = (ms: readonly number[]): string => `${digits(median(ms))} ms`;
  const times = rowsOf(LARGE_BYTES).map(({ title, beside = libraries[0] }) => {
    const base = of(title, beside);
    const cell = (ms: readonly number[]): string =>
      base.length > 0 ? `${time(ms)}; ${ratioOf(ms.map((each, round) => each / base[round]!))}` : time(ms);
    return [
      title,
      base.length > 0 ? `${beside}, ${time(base)}` : "–",
      ...libraries.map((each) => cell(of(title, each))),
    ];
  });
  const perGib = (us: readonly number[]): string => `${digits((median(us) / 1e6) * ((1024 * MIB) / LARGE_BYTES))} s`;
  const processor = ["upload", "download"].map((title) => [
    `${title}, the library's processor time for a GiB`,
    "",
    ...libraries.map((each) => perGib(of(title, each, "processorUs"))),
  ]);
  const head = ["", "beside", ...libraries];
  return [head, head.map(() => "---"), ...times, ...processor].map((cells) => `| ${cells.join(" | ")} |\n`).join("");
}

/** Each library with one caller at one replica, beside MinIO and beside writes by hand. */
export async function libraries(cleanup: Cleanup, directory: string): Promise<string> {
  const { replicas, clients } = await startSafefile({ cleanup, directory }, 1);
  const { address, pid } = replicas[0]!;
  const byHand = path.join(directory, "by-hand");
  await mkdir(byHand);
  const timers = new Map<string, Timer>([["by hand", handTimer(byHand)]]);
  const notes: string[] = [];
  const add = async (name: string, starting: Promise<Timer>): Promise<void> => {
    try {
      timers.set(name, await starting);
    } catch (error) {
      if (!(error instanceof LeftOutError)) throw error;
      notes.push(`\n- ${name}: left out: ${error.message}`);
    }
  };
  for (const language of languages().filter(({ name }) => LIBRARIES.includes(name))) {
    await add(language.name, libraryTimer(cleanup, language, address));
    if (language.name === "python") await add("fsspec", libraryTimer(cleanup, language, address, { fsspec: address }));
  }
  await add("MinIO", minioTimer(cleanup, directory));
  const present = LIBRARIES.filter((name) => timers.has(name));
  const listed = Array.from({ length: LISTED }, (_, at) => `listed/${at}`);
  await unary(clients).prepare?.(listed, SMALL_BYTES);

  const turns: Turn[] = [];
  for (let round = 0; round <= ROUNDS; round++) {
    for (const row of rowsOf(round === 0 ? Math.min(WARM_BYTES, LARGE_BYTES) : LARGE_BYTES)) {
      const { title, call, name, size, times, beside } = row;
      const isSent = call === "write" || call === "upload";
      const contenders = beside && timers.has(beside) ? [beside, ...present] : present;
      const first = round % contenders.length;
      for (const contender of [...contenders.slice(first), ...contenders.slice(0, first)]) {
        const files = isSent ? await sourcesOf(row, directory) : [];
        await rest(pid, directory);
        const target = call === "list" ? name : `${name}-${contender.replace(" ", "-")}-${round}`;
        const timed = await timers.get(contender)!({ call, path: target, times, files });
        assert.equal(timed.received, isSent ? 0 : size * times, `${title} by ${contender}`);
        if (round > 0) turns.push({ title, contender, ms: median(timed.ms), processorUs: timed.processorUs ?? 0 });
      }
    }
    process.stderr.write(`Libraries: round ${round} of ${ROUNDS}\n`);
  }
  const method = `Medians of ${ROUNDS} rounds. Upload and download move a file of ${LARGE_BYTES / MIB} MiB that does not compress.`;
  return `${method}\n\n${tableOf(turns, present)}${notes.join("")}`;
}
