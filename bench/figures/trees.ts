import { appendFile, mkdir, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { Cleanup } from "../../test/support/cleanup.js";
import { MAIN, NODE } from "../../test/support/cli.js";
import { copy } from "../contenders/copy.js";
import { type Figures, run, timed, usageOf } from "../contenders/job.js";
import { Restic } from "../contenders/restic.js";
import { startSafefile } from "../contenders/safefile.js";
import { median } from "../load.js";
import { LeftOutError, peer } from "../peers.js";
import { digits } from "../report.js";
import type { Figure, Measure } from "./figure.js";
import { realTree, type Tree } from "./tree-files.js";

const FILES = Number(process.env.SAFEFILE_BENCH_TREE_FILES ?? 10_000);
const ROUNDS = Number(process.env.SAFEFILE_BENCH_ROUNDS ?? 3);

const STEPS = {
  copy: "cp -a and sync",
  backup: "restic backup",
  sync: "`sync` into an empty directory",
  put: "`put -r` into an empty directory",
  rsync: "rsync -ac --delete and sync, 1 % changed",
  resync: "`sync --delete`, 1 % changed",
  extract: "restic restore and sync",
  restore: "`restore` of the lost tree",
  move: "`mv` of the directory",
} as const;
type Step = keyof typeof STEPS;
type Round = Partial<Record<Step, Pick<Figures, "seconds" | "processorSeconds">>>;

/** For each step, the one that it is compared with, and the ratio of their times that it should stay below. */
const GOALS: Partial<Record<Step, readonly [Step, number]>> = {
  sync: ["backup", 3],
  put: ["backup", 3],
  resync: ["rsync", 2],
  restore: ["extract", 1.2],
  move: ["sync", 0.5],
};

async function makeTree({ files }: Tree, root: string): Promise<void> {
  for (const [name, bytes] of files) {
    await mkdir(path.dirname(path.join(root, name)), { recursive: true });
    await writeFile(path.join(root, name), bytes);
  }
}

async function restic(directory: string, tree: string): Promise<Round> {
  try {
    const restic = new Restic(process.env.SAFEFILE_BENCH_RESTIC ?? (await peer("restic")));
    const repository = path.join(directory, "repository");
    const backup = await restic.backup(tree, repository);
    return { backup, extract: await restic.restore(repository, path.join(directory, "restored")) };
  } catch (error) {
    if (!(error instanceof LeftOutError)) throw error;
    return {};
  }
}

/** Takes a tree through the commands, on a new replica. Other programs do the same for comparison. */
async function measure(source: Tree, cleanup: Cleanup, directory: string): Promise<Round> {
  const [tree, copied] = [path.join(directory, "tree"), path.join(directory, "copied")];
  // No contender pays for what was written before it.
  const flush = () => run({ command: ["sync", "-f", directory] });
  await makeTree(source, tree);
  await flush();
  const round: Round = { copy: await copy(tree, copied), ...(await restic(directory, tree)) };
  const { replicas, volume } = await startSafefile({ cleanup, directory }, 1);
  const [{ pid, address }] = replicas as [(typeof replicas)[number]];
  const used = async () => (await usageOf(pid))?.processorSeconds ?? 0;
  /** Times a command, and checks that `result` then equals the tree. */
  const safefile = async (result: string, ...args: string[]) => {
    await flush();
    const before = await used();
    const { seconds, processorSeconds } = await timed(0, {
      command: [NODE, MAIN, "--address", address, "--timeout", "30m", ...args],
    });
    const cost = { seconds, processorSeconds: processorSeconds + (await used()) - before };
    await run({ command: ["diff", "-rq", tree, path.join(volume, result)] });
    return cost;
  };
  round.sync = await safefile("tree", "sync", tree, "tree");
  for (const name of [...source.files.keys()].filter((_, at) => at % 100 === 0))
    await appendFile(path.join(tree, name), "\n");
  await flush();
  round.rsync = await timed(0, { command: ["rsync", "-ac", "--delete", `${tree}/`, copied], synced: directory });
  round.resync = await safefile("tree", "sync", "--delete", tree, "tree");
  const asOf = new Date().toISOString();
  await rm(path.join(volume, "tree"), { recursive: true });
  round.restore = await safefile("tree", "restore", "tree", "--tree", "--as-of", asOf);
  round.move = await safefile("moved", "mv", "tree", "moved");
  round.put = await safefile("put", "put", "-r", tree, "put");
  return round;
}

function figureOf(step: Step, rounds: readonly Round[]): Figure[] {
  const costs = rounds.flatMap((round) => round[step] ?? []);
  if (costs.length === 0) return [];
  const [other, goal] = GOALS[step] ?? [];
  const ratios = rounds.flatMap((round) => (other && round[other] ? round[step]!.seconds / round[other].seconds : []));
  const compared = other && ratios.length > 0 ? `; **${digits(median(ratios))} ×** ${STEPS[other]}, goal ${goal}` : "";
  const [seconds, processor] = [
    median(costs.map((each) => each.seconds)),
    median(costs.map((each) => each.processorSeconds)),
  ];
  // rsync works in child processes, which are not counted.
  return [
    {
      what: STEPS[step],
      value: `${seconds.toFixed(2)} s${step === "rsync" ? "" : `, ${processor.toFixed(1)} s of processor`}${compared}`,
    },
  ];
}

export const trees: Measure = async (_, directory) => {
  const source = realTree(FILES);
  const rounds: Round[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const cleanup = new Cleanup();
    const place = path.join(directory, String(round));
    cleanup.defer(() => rm(place, { recursive: true, force: true }));
    rounds.push(await measure(source, cleanup, place).finally(() => cleanup.end()));
  }
  const about = { what: source.title, value: `medians of ${ROUNDS} rounds; processor time of command and replica` };
  return [about, ...(Object.keys(STEPS) as Step[]).flatMap((step) => figureOf(step, rounds))];
};
