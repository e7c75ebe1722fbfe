import { randomBytes } from "node:crypto";
import { rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { MAIN, NODE } from "../../test/support/cli.js";
import { run, timed } from "../contenders/job.js";
import { startSafefile } from "../contenders/safefile.js";
import { median } from "../load.js";
import { digits } from "../report.js";
import type { Measure } from "./figure.js";

const SIZE_MIB = 512;
const ROUNDS = Number(process.env.SAFEFILE_BENCH_ROUNDS ?? 3);

/** The command with one large file, beside `dd`. An upload to ext4 writes each byte twice: live file and store. */
export const putAndGet: Measure = async (cleanup, directory) => {
  const { replicas, volume } = await startSafefile({ cleanup, directory }, 1);
  const at = (name: string) => path.join(directory, name);
  await writeFile(at("source"), Array(SIZE_MIB).fill(randomBytes(1024 * 1024)));
  const safefile = (...args: string[]) =>
    timed(0, { command: [NODE, MAIN, "--address", replicas[0]!.address, ...args] });
  const dd = (name: string) =>
    timed(0, { command: ["dd", `if=${at("source")}`, `of=${at(name)}`, "bs=1M", "conv=fsync"] });
  /** No step pays for what was written before it. */
  const flush = () => run({ command: ["sync", "-f", directory] });
  const rounds: Record<"dd" | "put" | "get", number>[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    await flush();
    const copies = await Promise.all([dd("one"), dd("two")]);
    await Promise.all(["one", "two"].map((name) => rm(at(name))));
    await flush();
    const put = await safefile("put", at("source"), `${round}`);
    const get = await safefile("get", `${round}`, at("got"));
    for (const made of [path.join(volume, `${round}`), at("got")]) await run({ command: ["cmp", at("source"), made] });
    await rm(at("got"));
    rounds.push({ dd: Math.max(...copies.map(({ seconds }) => seconds)), put: put.seconds, get: get.seconds });
  }
  const time = (step: "dd" | "put" | "get") => `${median(rounds.map((round) => round[step])).toFixed(2)} s`;
  const ratios = rounds.map(({ dd, put }) => put / dd);
  const spread = `${digits(Math.min(...ratios))}–${digits(Math.max(...ratios))}`;
  return [
    { what: `a new file of ${SIZE_MIB} MiB`, value: `medians of ${ROUNDS} rounds` },
    { what: "two `dd conv=fsync` at once", value: time("dd") },
    { what: "`put`", value: `${time("put")}; **${digits(median(ratios))} ×** dd (${spread})` },
    { what: "`get`", value: time("get") },
  ];
};
