/**
 * Limits the memory of large transactions. Memory is measured in paths, and all transactions of a replica share a
 * quota.
 */
import { drawFor } from "../admission/call-memory.js";
import { type Permit, Shares } from "../admission/shares.js";
import { TreeLimitError } from "../errors/index.js";
import { type Load, TREE_NAMES_MAX, TREE_PATHS_MAX } from "../model/large-change.js";

/** The fixed overhead of a transaction (buffers and open files), expressed as a number of paths. */
const OWN_PATHS = 500;
/** How many characters of names and attributes count as one path, because they take about the same memory. */
const CHARACTERS_IN_PATH = TREE_NAMES_MAX / TREE_PATHS_MAX;

export const pathLimitError = (field: string): TreeLimitError =>
  new TreeLimitError({ field, limit: `${TREE_PATHS_MAX.toLocaleString("en-US")} paths` });

/** Counts what the large transactions of a replica hold in memory. */
export class Loads {
  private readonly paths = new Shares("treePaths", {});

  /**
   * Starts accounting for one transaction, until the result is disposed of. Throws if the replica's quota is exhausted.
   */
  begin(permit: Permit): Load & Disposable {
    using taken = new DisposableStack();
    const held = [taken.use(this.paths.take(permit, OWN_PATHS)), taken.use(drawFor(permit, "treePaths", OWN_PATHS))];
    const kept = taken.move();
    let paths = 0;
    let characters = 0;
    const count = (morePaths: number, moreCharacters: number): void => {
      paths += morePaths;
      characters += moreCharacters;
      if (paths > TREE_PATHS_MAX) throw pathLimitError("operations");
      if (characters > TREE_NAMES_MAX)
        throw new TreeLimitError({ field: "operations", limit: `${TREE_NAMES_MAX >> 20} MiB of names and attributes` });
      for (const each of held) each.resize(OWN_PATHS + Math.max(paths, Math.ceil(characters / CHARACTERS_IN_PATH)));
    };
    return {
      add: (path, more = 0) => count(1, path.length + more),
      remove: (path) => count(-1, -path.length),
      mark: () => {
        const marked = { paths, characters };
        return { [Symbol.dispose]: () => count(marked.paths - paths, marked.characters - characters) };
      },
      [Symbol.dispose]: () => kept.dispose(),
    };
  }
}
