import type { CapturedTree } from "../../model/captured-state.js";
import type { Snapshot } from "../../model/snapshot.js";
import { catalogFrom } from "./edit.js";
import { CatalogEntries } from "./entries.js";
import { ignoreDamagedCatalog } from "./flush.js";
import { KEYS, kindOf } from "./keys.js";
import type { CatalogState } from "./state.js";
import type { TableFiles } from "./table-files.js";

const NAMED_MAX = 20;

/** For a snapshot whose lack of a path proves nothing. A restore from it deletes no file. */
const asUnproven = (snapshot: Snapshot): Snapshot => ({ ...snapshot, uncaptured: [snapshot.path] });

/**
 * Builds the catalog anew from the tables that can be read, in memory. A snapshot is stored under two keys that lie far
 * apart, so one lost table of a large catalog loses none. With `mayLackPaths`, the history has lost paths, so the
 * snapshots become unproven and all captured states go.
 */
export async function salvagedCatalog(state: CatalogState, files: Pick<TableFiles, "read">, mayLackPaths = false) {
  const entries = new CatalogEntries(state, {
    read: async (table) => (await files.read(table).catch(ignoreDamagedCatalog)) ?? [],
  });
  const snapshots = new Map<number, Snapshot>();
  const trees: CapturedTree[] = [];
  const names = new Map<number, string>();
  const lists = new Map<string, string[] | undefined>([["", []]]);
  for await (const batch of entries.batches(["a", "u"]))
    for (const [key, text] of batch) {
      if (key.startsWith("n")) names.set(Number(text), key.slice(1));
      if (!key.startsWith("i") && !key.startsWith("t")) continue;
      const record = JSON.parse(text);
      if (!lists.has(record.exclude))
        lists.set(record.exclude, JSON.parse((await entries.get(KEYS.list(record.exclude))) ?? "null") ?? undefined);
      const exclude = lists.get(record.exclude);
      if (key.startsWith("i") || kindOf(key) === "s")
        snapshots.set(record.id, exclude ? { ...record, exclude } : asUnproven({ ...record, exclude: [] }));
      else if (exclude) trees.push({ ...record, exclude });
    }
  const lost = [...names].flatMap(([id, name]) => (snapshots.has(id) ? [] : name)).slice(0, NAMED_MAX);
  const [snapshotsLost, treesLost] = [state.totals.snapshots - snapshots.size, state.totals.trees - trees.length];
  const losses = [
    snapshotsLost > 0 &&
      `${snapshotsLost} of the snapshots, whose table is damaged or missing${lost.length > 0 ? `, among them ${lost.join(", ")}` : ""}. Retention may now remove their revisions`,
    [...lists.values()].includes(undefined) &&
      "the excludes of some snapshots. They stay, and their trees count as not captured",
    treesLost > 0 && `the captured states of ${treesLost} of the trees. Capture them again`,
  ].filter((loss) => loss !== false);
  const kept = [...snapshots.values()].map((each) => (mayLackPaths ? asUnproven(each) : each));
  return { catalog: catalogFrom(kept, mayLackPaths ? [] : trees, state.lastId), losses };
}
