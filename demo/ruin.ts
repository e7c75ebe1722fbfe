import type { Cluster } from "./cluster.js";
import { contentsOf, type LocalTree } from "./local-tree.js";
import { SNAPSHOT, UNPROTECTED } from "./protect.js";
import { count, duration, type Story } from "./story.js";
import { Terminal } from "./terminal.js";

/** Ruins the tree with commands that know nothing of Safefile, then restores it from the snapshot. */
export async function ruin(story: Story, cluster: Cluster, tree: LocalTree, target: string): Promise<void> {
  const terminal = new Terminal(story, cluster);
  const before = contentsOf(cluster.local(target));
  const [first, , third] = largestOf(tree).map((name) => `${target}/${name}`);
  terminal.shell(`chmod -R go-rwx ${third}`);
  terminal.shell(`find ${target} -type f -name package.json -exec truncate -s 0 {} +`);
  terminal.shell(`ln -sf /dev/null ${target}/.bin/tsc`);
  terminal.shell(`rm -r ${first}`);
  terminal.shell(`echo oops > ${target}/left-behind`);
  const ruined = differing(before, contentsOf(cluster.local(target))).length;
  story.check((await terminal.safefile("status --check")).code === UNPROTECTED, "the service finds the damage");

  const { code, tookMs } = await terminal.safefile(`restore ${target} --tree --snapshot ${SNAPSHOT} --delete-extra`);
  const wrong = differing(before, contentsOf(cluster.local(target)));
  for (const path of wrong.slice(0, 5)) story.say(`differs: ${path}`);
  story.check(
    code === 0 && wrong.length === 0,
    `all ${count(before.length)} entries have their content, mode and owner again, and there are no others`,
  );
  story.figure(
    `${count(ruined)} entries ruined by plain commands, and restored from a snapshot in ${duration(tookMs)}`,
  );
}

/** The top directories, the one with the most files first. */
function largestOf({ files }: LocalTree): string[] {
  const below = files.filter(({ relative }) => /^[\w@-]+\//.test(relative));
  const byTop = Map.groupBy(below, ({ relative }) => relative.split("/")[0]!);
  return [...byTop].sort((left, right) => right[1].length - left[1].length).map(([name]) => name);
}

/** The paths whose lines are in only one of the lists. */
function differing(left: readonly string[], right: readonly string[]): string[] {
  const inLeft = new Set(left);
  const inRight = new Set(right);
  const lines = [...left, ...right].filter((line) => inLeft.has(line) !== inRight.has(line));
  return [...new Set(lines.map((line) => line.split(" ").slice(0, -3).join(" ")))];
}
