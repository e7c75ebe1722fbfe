import { appendFileSync, linkSync, readdirSync, symlinkSync } from "node:fs";
import path from "node:path";
import type { Cleanup } from "../../test/support/cleanup.js";
import { tempVolume } from "../../test/support/volume.js";
import { run } from "../contenders/job.js";
import { RealTree } from "../trees/real-tree.js";
import { assertSame } from "../trees/served.js";
import { checkoutOf, OWN_CHECKOUT, type ProcessorCost, RunningCheckout } from "./checkout.js";

/** Of the generated tree, so many files get a symbolic link, a second name, or a second revision. */
const SPECIAL_FILES = 20;
const SNAPSHOT = ["--snapshot", "one"];

interface Row {
  /** The most that the row should cost, as a share of the processor time of 0.8.0. */
  readonly goal: number;
  /** Prepares the volume, and returns the words of the command. Each row leaves the tree `t` as it has found it. */
  begin(side: RunningCheckout, tree: Tree): Promise<string[]> | string[];
  /** The directory that must equal the tree afterwards, relative to the command's working directory. */
  readonly result?: string;
  /** The command that brings `t` back. */
  readonly after?: string[];
}

interface Tree {
  readonly source: string;
  /** Some files with one name, relative to the tree. */
  readonly files: readonly string[];
}

/** Runs the commands of `before`, and returns `words`. */
const prepared =
  (before: string[][], words: string[]) =>
  async (side: RunningCheckout): Promise<string[]> => {
    for (const each of before) await side.run(...each);
    return words;
  };

async function undoOfRestore(side: RunningCheckout, target: string): Promise<string[]> {
  const { output } = await side.run("restore", "t", ...SNAPSHOT, "--to", target, "--json");
  return ["undo", "--restore", /\b[0-9A-Z]{26}\b/.exec(output)?.[0] ?? ""];
}

const ROWS: Record<string, Row> = {
  unchanged: { goal: 0.35, begin: () => ["restore", "t", ...SNAPSHOT], result: "volume/t" },
  changed: {
    goal: 0.35,
    begin({ volume }, { files }) {
      appendFileSync(path.join(volume, "t", files[0] as string), "more");
      return ["restore", "t", ...SNAPSHOT];
    },
    result: "volume/t",
  },
  "ls-past": { goal: 0.6, begin: () => ["ls", "-rl", "t", ...SNAPSHOT] },
  "ls-live": { goal: 0.5, begin: () => ["ls", "-rl", "t"] },
  du: { goal: 0.5, begin: () => ["du"] },
  export: { goal: 0.7, begin: () => ["export", "t", ...SNAPSHOT, "-o", "t.tar"] },
  get: { goal: 0.7, begin: () => ["get", "-r", "t", "got", ...SNAPSHOT], result: "got" },
  to: { goal: 0.65, begin: () => ["restore", "t", ...SNAPSHOT, "--to", "to"], result: "volume/to" },
  "undo-plan": { goal: 0.5, begin: async (side) => [...(await undoOfRestore(side, "planned")), "--dry-run"] },
  undo: { goal: 0.6, begin: (side) => undoOfRestore(side, "undone") },
  lost: {
    goal: 0.65,
    async begin({ volume }) {
      await run({ command: ["rm", "-r", `${volume}/t`] });
      return ["restore", "t", ...SNAPSHOT];
    },
    result: "volume/t",
  },
  cp: { goal: 0.7, begin: () => ["cp", "-r", "t", "copy"], result: "volume/copy" },
  mv: { goal: 0.7, begin: () => ["mv", "t", "moved"], result: "volume/moved", after: ["mv", "moved", "t"] },
  rm: { goal: 0.6, begin: prepared([["cp", "-r", "t", "removed"]], ["rm", "-r", "removed"]) },
  deleted: { goal: 0.45, begin: prepared([["rm", "-r", "t"]], ["restore", "t"]), result: "volume/t" },
  import: {
    goal: 0.7,
    async begin({ scratch }, { source }) {
      await run({ command: ["tar", "-cf", "in.tar", "-C", source, "."], cwd: scratch });
      return ["import", "in.tar", "imported"];
    },
    result: "volume/imported",
  },
  deploy: {
    goal: 0.6,
    async begin(side, { source, files }) {
      await run({ command: ["cp", "-a", source, "site"], cwd: side.scratch });
      await side.run("deploy", "site", "site");
      appendFileSync(path.join(side.scratch, "site", files[0] as string), "more");
      return ["deploy", "site", "site"];
    },
  },
};

/** A copy of `from`, or else a sample of the installed packages with some links and hard links. */
async function treeIn(source: string, from: string | undefined, count: number): Promise<Tree> {
  if (from) await run({ command: ["cp", "-aLT", from, source] });
  else new RealTree().write(source, count);
  const all = readdirSync(source, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const files = Array.from({ length: SPECIAL_FILES }, (_, at) => {
    const { parentPath, name } = all[Math.floor((at * all.length) / SPECIAL_FILES)]!;
    return path.join(parentPath, name);
  });
  for (const file of from ? [] : files) symlinkSync(path.basename(file), `${file}.link`);
  for (const file of from ? [] : files.slice(SPECIAL_FILES / 2)) linkSync(file, `${file}.name`);
  return { source, files: files.slice(0, SPECIAL_FILES / 2).map((file) => path.relative(source, file)) };
}

/**
 * Runs each tree command once with both versions, at the same moment, since the speed of a shared machine drifts. Prints
 * the processor time of replica, Redis and command. The first run of a command includes V8's compiling, as for a user.
 */
export async function compareProcessorTime(cleanup: Cleanup, against: string, files: number): Promise<void> {
  const { TREE: from, ROWS: wanted } = process.env;
  const tops = [OWN_CHECKOUT, await checkoutOf(against)];
  const tree = await treeIn(await tempVolume(cleanup), from, files);
  const sides = await Promise.all(tops.map((top) => RunningCheckout.start(cleanup, top)));
  const onBoth = <T>(act: (side: RunningCheckout, at: number) => T) => Promise.all(sides.map(act));
  await onBoth((side) => run({ command: ["cp", "-a", tree.source, `${side.volume}/t`] }));
  await onBoth((side) => side.run("capture", "t"));
  for (const top of [tree.source, ...sides.map(({ volume }) => `${volume}/t`)])
    for (const file of tree.files) appendFileSync(path.join(top, file), "changed");
  await onBoth((side) => side.run("snapshot", "create", "t", "one"));

  console.log(`processor seconds (server + command): this / ${against}`);
  for (const name of wanted?.split(",") ?? Object.keys(ROWS)) {
    const row = ROWS[name];
    if (!row) throw new Error(`ROWS must be some of ${Object.keys(ROWS)}.`);
    const words = await onBoth((side) => row.begin(side, tree));
    await onBoth((side) => side.settle());
    const [own, other] = (await onBoth((side, at) => side.run(...words[at]!))) as ProcessorCost[];
    const share = ((own!.server + own!.command) / (other!.server + other!.command)).toFixed(2);
    console.log(`${name.padEnd(10)} ${textOf(own!)} / ${textOf(other!)} = ${share}, goal ${row.goal}`);
    if (row.result) await assertSame(tree.source, path.join(sides[0]!.scratch, row.result));
    if (row.after) await onBoth((side) => side.run(...(row.after as string[])));
  }
}

const textOf = ({ server, command }: ProcessorCost): string => `(${server.toFixed(2)} + ${command.toFixed(2)})`;
