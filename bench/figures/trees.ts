import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { copy } from "../contenders/copy.js";
import { type Figures, run } from "../contenders/job.js";
import { Restic } from "../contenders/restic.js";
import { startSafefile } from "../contenders/safefile.js";
import { LeftOutError, peer } from "../peers.js";
import type { Figure, Measure } from "./figure.js";

const FILES = 4_000;
const FILES_A_DIRECTORY = 100;
const SIZE_BYTES = 16 * 1024;
const IN_FLIGHT = 256;

const nameOf = (at: number): string => `${Math.floor(at / FILES_A_DIRECTORY)}/${at}.txt`;
/** Each file has a different content, which compresses about as well as text. */
const contentOf = (at: number): Buffer => Buffer.alloc(SIZE_BYTES, `${at * 7919} some words of file ${at}; `);

async function makeTree(root: string): Promise<void> {
  for (let at = 0; at < FILES; at++) {
    const name = path.join(root, nameOf(at));
    if (at % FILES_A_DIRECTORY === 0) await mkdir(path.dirname(name), { recursive: true });
    await writeFile(name, contentOf(at));
  }
}

type Cost = Pick<Figures, "seconds" | "processorSeconds">;

const figure = (what: string, { seconds, processorSeconds }: Cost): Figure => ({
  what: `${what}, ${FILES.toLocaleString("en")} files of ${SIZE_BYTES / 1024} KiB`,
  value: `${seconds.toFixed(1)} s, ${((FILES * SIZE_BYTES) / 1e6 / seconds).toFixed(0)} MB a second, ${processorSeconds.toFixed(1)} s of processor`,
  goal: "",
  isMet: undefined,
});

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
export const trees: Measure = async (cleanup, directory) => {
  const tree = path.join(directory, "tree");
  // No contender pays for what was written before it.
  const sync = () => run({ command: ["sync", "-f", directory] });
  await makeTree(tree);
  await sync();
  const copied = await copy(tree, path.join(directory, "copied"));
  const theirs = await restic(directory, tree);
  const { clients, replicas, volume } = await startSafefile({ cleanup, directory }, 1);
  const [client] = clients as [(typeof clients)[number]];
  const writes = Array.from({ length: FILES }, (_, at) => ({ path: `tree/${nameOf(at)}`, data: contentOf(at) }));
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
    if (done !== BigInt(FILES)) throw new Error(`${done} of ${FILES} files were restored`);
  });
  await run({ command: ["diff", "-rq", tree, path.join(volume, "tree")] });
  const goal = theirs && { goal: "restic's time", isMet: restored.seconds <= theirs.restore.seconds };
  return [
    figure("WriteFiles, with a revision per file", written),
    { ...figure("restore of the lost tree", restored), ...goal },
    ...(theirs ? [figure("restic backup", theirs.backup), figure("restic restore", theirs.restore)] : []),
    figure("cp -a and sync", copied),
  ];
};
