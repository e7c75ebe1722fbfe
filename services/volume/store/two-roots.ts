/** A volume has two *roots* if its history is stored outside the served tree: the tree, and the history root. */
import { allOf } from "../../model/async/each.js";
import { threadVolumes } from "../thread/thread.js";
import type { Name, Roots, Volume } from "../volume.js";
import { isHistoryName, withinRoot } from "./history-root.js";

/** The calls whose first argument is a name that may lie in either root. */
const BY_NAME = [
  "create",
  "openWrite",
  "openRead",
  "openFollowed",
  "openDirect",
  "createWith",
  "readPiece",
  "readSmall",
  "touch",
  "unlink",
  "makeDirectory",
  "removeDirectory",
  "stat",
  "isThere",
  "list",
] as const;

/**
 * Makes one volume of a tree and its history root. Each call goes to the root that holds its name, and each root may be
 * local or on a network. `syncAll`, and an fsync of the store's top directory, apply to both roots.
 */
export function joinRoots<Tree extends Volume>(roots: Roots & { readonly tree: Tree }): Tree {
  const { tree, history } = roots;
  const historyAt = history.control("").at;
  const rootOf = ({ at }: Name): Volume => (`${at}/`.startsWith(historyAt) ? history : tree);
  const onBoth = async (call: (root: Volume) => Promise<void>): Promise<void> =>
    void (await allOf([call(tree), call(history)]));
  const withinOne = (call: "rename" | "link") => async (source: Name, target: Name) => {
    // Refuse a rename or link between the roots even if they share a file system. Code that relied on one would break
    // as soon as the roots are on different disks.
    if (rootOf(source) !== rootOf(target))
      throw Object.assign(new Error(`EXDEV: ${call} from ${source.at} to ${target.at}`), { code: "EXDEV" });
    await rootOf(target)[call](source, target);
  };
  const routed = BY_NAME.map((call) => [
    call,
    (name: Name, ...rest: unknown[]) => Reflect.apply(rootOf(name)[call]!, rootOf(name), [name, ...rest]),
  ]);
  const own: Partial<Volume> = {
    roots,
    control: (name) => (isHistoryName(name) ? history.control(withinRoot(name)) : tree.control(name)),
    rename: withinOne("rename"),
    link: withinOne("link"),
    copyDurably: (source, target) => rootOf(source).copyDurably(source, target, rootOf(target)),
    syncDirectory: (name) =>
      name.at === tree.control(".").at
        ? onBoth((root) => root.syncDirectory(root.control(".")))
        : rootOf(name).syncDirectory(name),
    syncAll: () => onBoth((root) => root.syncAll()),
    close: () => onBoth((root) => root.close()),
  };
  const volume: Tree = Object.assign(Object.create(tree), Object.fromEntries(routed), own);
  const onThread = threadVolumes.get(tree);
  if (onThread) threadVolumes.set(volume, onThread);
  return volume;
}
