import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import type { Cleanup } from "../../test/support/cleanup.js";
import { restoreBare } from "../contenders/bare-restore.js";
import { copy } from "../contenders/copy.js";
import { type Figures, run } from "../contenders/job.js";
import { Restic } from "../contenders/restic.js";
import { startSafefile } from "../contenders/safefile.js";
import { LeftOutError, peer } from "../peers.js";
import type { Figure, Measure } from "./figure.js";
import { evenTree, realTree, type Tree } from "./tree-files.js";

const IN_FLIGHT = 256;

async function makeTree({ files }: Tree, root: string): Promise<void> {
  for (const [name, bytes] of files) {
    await mkdir(path.dirname(path.join(root, name)), { recursive: true });
    await writeFile(path.join(root, name), bytes);
  }
}

type Cost = Pick<Figures, "seconds" | "processorSeconds">;

function figureOf({ title, files }: Tree, what: string, { seconds, processorSeconds }: Cost): Figure {
  const megabytes = [...files.values()].reduce((sum, { length }) => sum + length, 0) / 1e6;
  const value = `${seconds.toFixed(2)} s, ${(megabytes / seconds).toFixed(0)} MB a second, ${processorSeconds.toFixed(1)} s of processor`;
  return { what: `${what}, ${title}`, value };
}

/** Times `work`, and the processor time that the process `pid` takes meanwhile. */
async function timed(pid: number | undefined, work: () => Promise<unknown>): Promise<Cost> {
  const used = async (): Promise<number> => {
    const stat = await readFile(`/proc/${pid}/stat`, "utf8");
    const [user, system] = stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .slice(11);
    return (Number(user) + Number(system)) / 100;
  };
  const [before, startMs] = [await used(), performance.now()];
  await work();
  return { seconds: (performance.now() - startMs) / 1000, processorSeconds: (await used()) - before };
}

async function restic(directory: string, tree: string): Promise<Record<"backup" | "restore", Cost> | undefined> {
  try {
    const restic = new Restic(await peer("restic"));
    const repository = path.join(directory, "repository");
    const backup = await restic.backup(tree, repository);
    return { backup, restore: await restic.restore(repository, path.join(directory, "restored")) };
  } catch (error) {
    if (!(error instanceof LeftOutError)) throw error;
    return undefined;
  }
}

/**
 * Writes a whole tree with one revision per file, loses it, and restores it. Other programs do the same for comparison.
 */
async function measure(source: Tree, cleanup: Cleanup, directory: string): Promise<Figure[]> {
  const figure = figureOf.bind(undefined, source);
  const { size } = source.files;
  const tree = path.join(directory, "tree");
  // No contender pays for what was written before it.
  const sync = () => run({ command: ["sync", "-f", directory] });
  await makeTree(source, tree);
  await sync();
  const copied = await copy(tree, path.join(directory, "copied"));
  const theirs = await restic(directory, tree);
  const { clients, replicas, volume } = await startSafefile({ cleanup, directory }, 1);
  const [client] = clients as [(typeof clients)[number]];
  const writes = [...source.files].map(([name, data]) => ({ path: `tree/${name}`, data }));
  const written = await timed(replicas[0]?.pid, async () => {
    for await (const { error } of client.writeMany(writes, { inFlight: IN_FLIGHT })) {
      if (error) throw error;
    }
  });
  await rm(path.join(volume, "tree"), { recursive: true });
  await sync();
  const restored = await timed(replicas[0]?.pid, async () => {
    const { restoreId } = await client.startRestore("tree", { tree: true, asOf: new Date() });
    let done = 0n;
    for await (const { event } of client.watchRestore(restoreId)) {
      if (event.case === "progress") done = event.value.filesRestored;
    }
    if (done !== BigInt(size)) throw new Error(`${done} of ${size} files were restored`);
  });
  await run({ command: ["diff", "-rq", tree, path.join(volume, "tree")] });
  await sync();
  const bare = restoreBare(source.files, path.join(directory, "bare"));
  return [
    figure("WriteFiles, with a revision per file", written),
    figure("restore of the lost tree", restored),
    figure("the protocol's file calls for that restore, alone", bare),
    ...(theirs ? [figure("restic backup", theirs.backup), figure("restic restore", theirs.restore)] : []),
    figure("cp -a and sync", copied),
  ];
}

export const trees: Measure = async (cleanup, directory) => {
  const figures: Figure[] = [];
  for (const treeOf of [evenTree, realTree])
    figures.push(...(await measure(treeOf(), cleanup, path.join(directory, treeOf.name))));
  return figures;
};
