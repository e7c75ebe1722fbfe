import { mapInSlices, yieldIfDue } from "../model/async/event-loop.js";
import { type FilePath, isBelow, problemOfPath } from "../model/paths/path.js";
import { GITIGNORE, isPlainGlob, parseExclude } from "../model/patterns/exclude.js";
import { behindTree, hostWarningOf, patternsIn, syntaxWarningOf } from "../model/patterns/foreign-excludes.js";
import { TreeGlobs } from "../read/query/tree-globs.js";
import { codeOf, NotPlainError } from "../volume/volume.js";
import type { CaptureDependencies } from "./engine/dependencies.js";
import { knownOf } from "./engine/pairing.js";

/**
 * The limits on the paths, the time and the .gitignore lines of one check of exclude globs. A CLI command waits for the
 * check before it starts its own work, so a large tree is only sampled.
 */
const PATHS_MAX = 20_000;
const CHECK_MS_MAX = 2_000;
const LINES_MAX = 100;
/**
 * The maximum number of warnings about the text of patterns. It is small because jobs and schedules store their
 * warnings.
 */
const WARNINGS_MAX = 10;

/** One glob under test, and what it has matched so far. */
interface Trial {
  readonly glob: string;
  readonly alone: TreeGlobs;
  hasMatched: boolean;
}

/** Warns about exclude globs that probably do not do what the user intends. */
export class ExcludeCheck {
  constructor(
    private readonly dependencies: Pick<CaptureDependencies, "volume" | "archive" | "journals">,
    /** The directory of the volume on this host. */
    readonly hostRoot: string,
  ) {}

  /** Up to WARNINGS_MAX warnings from the patterns' text alone. Every RPC that takes excludes returns them. */
  async warningsOfText(path: string, exclude: readonly string[]): Promise<string[]> {
    const { hostRoot } = this;
    const all = await mapInSlices(patternsIn(exclude), (pattern) => {
      const meant = pattern.text.startsWith("/") && behindTree({ path, hostRoot }, pattern.text);
      return syntaxWarningOf(pattern) ?? (meant ? hostWarningOf(pattern, meant) : []);
    });
    return all.flat().slice(0, WARNINGS_MAX);
  }

  /** `expected` has lines of a .gitignore that should each match something. */
  async warningsOf(
    tree: FilePath | "",
    exclude: readonly string[],
    expected: readonly string[],
    signal: AbortSignal,
  ): Promise<string[]> {
    const globsOf = (some: readonly string[]) => new TreeGlobs({ path: tree, tree: true, include: [], exclude: some });
    const root = { path: tree, hostRoot: this.hostRoot };
    const trials: Trial[] = [];
    for (const entry of exclude.filter(isPlainGlob))
      trials.push({ glob: parseExclude(entry).text, alone: globsOf([entry]), hasMatched: false });
    // It is normal for a .gitignore line to match nothing, and that deserves no warning. So test only the expected lines,
    // and those that seem to be written relative to the wrong directory.
    const lines = exclude.map(parseExclude).flatMap(({ isGitignore, text }) => (isGitignore ? text.split("\n") : []));
    for (const glob of new Set([...expected, ...lines.filter((line) => behindTree(root, line)).slice(0, LINES_MAX)]))
      trials.push({ glob, alone: globsOf([GITIGNORE + glob.replace(/\/$/, "")]), hasMatched: false });
    const all = globsOf(exclude);
    const untilMs = performance.now() + CHECK_MS_MAX;
    const seen = { paths: 0, files: 0, selected: 0, isAll: true, hasUnlisted: false };
    for await (const { path, isDirectory } of this.entriesOf(tree, all, seen)) {
      signal.throwIfAborted();
      seen.isAll = seen.paths++ < PATHS_MAX && performance.now() < untilMs;
      if (!seen.isAll) break;
      const isSelectedFile = !isDirectory && (await all.selects(path));
      seen.files += Number(!isDirectory || (await all.excludesAllBelow(path)));
      seen.selected += Number(isSelectedFile);
      for (const trial of trials) trial.hasMatched ||= !(await trial.alone.selects(path));
    }
    const whole = seen.hasUnlisted ? "the part of the tree that could be listed" : "the tree";
    const where = seen.isAll ? whole : `the ${seen.paths - 1} entries nearest the top`;
    const hasPlain = trials.some(({ glob }) => !isNegated(glob));
    return [
      ...(await mapInSlices(patternsIn(exclude), (each) => syntaxWarningOf(each) ?? [])).flat().slice(0, WARNINGS_MAX),
      ...trials.flatMap((trial) => warningOf(trial, behindTree(root, trial.glob), where, hasPlain) ?? []),
      ...(seen.files > 0 && seen.selected === 0 ? [`The excludes leave out everything in ${where}.`] : []),
    ];
  }

  /** Yields the live entries breadth first, then the paths that exist only in the history, which matter to restores. */
  private async *entriesOf(tree: FilePath | "", all: TreeGlobs, seen: { hasUnlisted: boolean }) {
    const { volume } = this.dependencies;
    const live = new Set<string>();
    const wanted = [tree];
    const excluded = [] as FilePath[];
    // A failed listing must not stop the command that follows this check, which may be a rescue from a failing disk.
    const unlisted = (error: unknown): [] => {
      seen.hasUnlisted ||= !(error instanceof NotPlainError || ["ENOENT", "ENOTDIR"].includes(codeOf(error) ?? ""));
      return [];
    };
    // Visit excluded directories last, so that a huge one such as `node_modules` does not use up the limits. They are
    // visited at all because another glob may match only inside them.
    for (const directories of [wanted, excluded])
      for (const directory of directories)
        for (const { name, type } of await volume.listLive(directory).catch(unlisted)) {
          await yieldIfDue();
          const path = (directory ? `${directory}/${name}` : name) as FilePath;
          if (problemOfPath(path) !== undefined) continue;
          live.add(path);
          yield { path, isDirectory: type === "directory" };
          if (type === "directory") ((await all.excludesAllBelow(path)) ? excluded : directories).push(path);
        }
    for await (const { path, head } of knownOf(this.dependencies, tree, "")) {
      await yieldIfDue();
      if (isBelow(path, tree) && !live.has(path)) yield { path, isDirectory: head?.type === "directory" };
    }
  }
}

const isNegated = (glob: string): boolean => /^!(?!\()/.test(glob);

function warningOf(
  { glob, hasMatched }: Trial,
  meant: string | undefined,
  where: string,
  hasPlain: boolean,
): string | undefined {
  const subject = `The pattern ${JSON.stringify(glob)}`;
  if (isNegated(glob) && hasPlain)
    return `${subject} leaves out everything else, and makes no exception as it would in a .gitignore.`;
  const advice = meant ? ` Excludes count from the top of the tree: write ${JSON.stringify(meant)}.` : "";
  return hasMatched ? undefined : `${subject} matches nothing in ${where}.${advice}`;
}
