import { ancestorsOf, baseNameOf, type FilePath, parentOf } from "../../model/paths/path.js";
import { releaseOf, shownOf } from "../../model/paths/release.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import type { CaptureDependencies } from "../engine/dependencies.js";
import type { Item } from "../engine/item.js";
import { isTreeGone } from "../gone.js";
import { isSuspect } from "./loss-classifier.js";

const RELEASES = ".releases/";
/** Each link costs the read of a record. So many lost links reach the ordinary thresholds of an alarm. */
const LINKS_MAX = 1_000;

/**
 * Finds the deployed paths whose link or served release another program has deleted. One lost link takes a whole site
 * away, and would reach no threshold. So the link and the release are each assessed as a tree that is gone.
 */
export class LostDeployments {
  private readonly links = new Set<FilePath>();

  constructor(private readonly dependencies: Pick<CaptureDependencies, "volume" | "revisions">) {}

  /** The lost links and releases at or above `tree`. */
  async above(tree: FilePath | ""): Promise<FilePath[]> {
    if (tree === "" || !(await isTreeGone(this.dependencies.volume, tree))) return [];
    const path = (shownOf(tree)?.path ?? tree) as FilePath;
    const lost: FilePath[] = [];
    for (const link of [path, ...ancestorsOf(path)]) lost.push(...(await this.lostOf(link)));
    return lost;
  }

  /** Takes each entry of a walk. */
  see(item: Item): void {
    if (item.walked || !isSuspect(item) || this.links.size >= LINKS_MAX) return;
    const { path, head } = item;
    if (shownOf(path)?.from === "entry") this.links.add(path.slice(0, path.indexOf(RELEASES)) as FilePath);
    else if (head.type === "link" && head.sizeBytes > baseNameOf(path).length + RELEASES.length) this.links.add(path);
  }

  /** The lost links and releases that the walk has met. One that went with its directory may only have been moved. */
  async seen(): Promise<FilePath[]> {
    const lost: FilePath[] = [];
    for (const link of this.links)
      if (!(await isTreeGone(this.dependencies.volume, parentOf(link) as FilePath)))
        lost.push(...(await this.lostOf(link)));
    return lost;
  }

  private async lostOf(link: FilePath): Promise<FilePath[]> {
    const { volume, revisions } = this.dependencies;
    const release = releaseOf(link, (await revisions.head(link).catch(ignoreUnknown))?.change.content?.link);
    const lost: FilePath[] = [];
    // The release comes first, because the restore of the link's alarm uses its good state.
    for (const path of release ? [`${link}${RELEASES}${release}` as FilePath, link] : [])
      if (await isTreeGone(volume, path)) lost.push(path);
    return lost;
  }
}
