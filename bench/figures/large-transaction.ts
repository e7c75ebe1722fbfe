import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { TREE_PATHS_MAX } from "@safefile/client";
import { MEMORY_BYTES_DEFAULT } from "../../services/memory/budget.js";
import { MAIN, NODE } from "../../test/support/cli.js";
import { contentOf } from "../contender.js";
import { run, timed, usageOf } from "../contenders/job.js";
import { startSafefile } from "../contenders/safefile.js";
import { digits } from "../report.js";
import type { Measure } from "./figure.js";

const PATHS = Number(process.env.SAFEFILE_BENCH_TREE_PATHS ?? TREE_PATHS_MAX);
const PATHS_A_DIRECTORY = 100;
const CALLERS = 4;
const ALONE_MS = Number(process.env.SAFEFILE_BENCH_MS ?? 10_000);

/** A tree of exactly PATHS files and directories, with its root. */
function makeTree(root: string): void {
  mkdirSync(root);
  for (let at = 0; at < PATHS - 1; at++) {
    const directory = path.join(root, String(Math.floor(at / PATHS_A_DIRECTORY)));
    if (at % PATHS_A_DIRECTORY === 0) mkdirSync(directory);
    else writeFileSync(path.join(directory, `${at}.txt`), `file ${at}\n`.repeat(20));
  }
}

/**
 * One transaction at the limit, beside a mirror: the replica's memory, and what callers that write elsewhere notice of
 * it.
 */
export const largeTransaction: Measure = async (cleanup, directory) => {
  const tree = path.join(directory, "tree");
  makeTree(tree);
  await run({ command: ["sync", "-f", directory] });
  const mirror = path.join(directory, "mirror");
  mkdirSync(mirror);
  const env = { SAFEFILE_MIRROR_URL: pathToFileURL(mirror).href, SAFEFILE_MIRROR_MS: "60000" };
  const { clients, replicas } = await startSafefile({ cleanup, directory }, 1, env);
  const [{ pid, address }] = replicas as [(typeof replicas)[number]];
  /** The p99 of small writes, in milliseconds, for as long as `work` takes. */
  const beside = async <T>(work: Promise<T>) => {
    const times: number[] = [];
    let isOver = false;
    const write = async (_: unknown, caller: number): Promise<void> => {
      for (let at = 0; !isOver; at++) {
        const startMs = performance.now();
        await clients[0]!.write(`elsewhere/${caller}/${at % 25}`, contentOf(4096));
        times.push(performance.now() - startMs);
      }
    };
    const ended = work.finally(() => {
      isOver = true;
    });
    const [result] = await Promise.all([ended, ...Array.from({ length: CALLERS }, write)]);
    times.sort((left, right) => left - right);
    return { result, p99Ms: times[Math.floor(0.99 * times.length)]!, maxMs: times.at(-1)! };
  };
  const idle = () => beside(new Promise((resolve) => setTimeout(resolve, ALONE_MS)));
  await idle();
  const alone = await idle();
  const figures = [{ what: `p99 of writes of 4 KiB by ${CALLERS} callers, alone`, value: `${digits(alone.p99Ms)} ms` }];
  const { result, p99Ms, maxMs } = await beside(
    timed(0, { command: [NODE, MAIN, "--address", address, "sync", tree, "tree"] }),
  );
  await clients[0]!.waitForMirror();
  const replicaMiB = (await usageOf(pid))?.maxRssMiB ?? Number.NaN;
  await run({ command: ["diff", "-rq", tree, path.join(directory, "volume/tree")] });
  return [
    { what: `\`sync\` of ${PATHS.toLocaleString("en")} new paths`, value: `${digits(result.seconds)} s` },
    {
      what: "highest memory of the replica, until the mirror has all",
      value: `${Math.round(replicaMiB)} MiB, budget ${MEMORY_BYTES_DEFAULT / 2 ** 20}`,
    },
    { what: "highest memory of the command", value: `${Math.round(result.maxRssMiB)} MiB` },
    ...figures,
    {
      what: "the same beside the `sync`",
      value: `${digits(p99Ms)} ms; **${digits(p99Ms / alone.p99Ms)} ×**; the slowest took ${digits(maxMs)} ms`,
    },
  ];
};
