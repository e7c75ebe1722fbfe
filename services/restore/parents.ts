import { filterInSlices, setInSlices } from "../model/event-loop.js";
import type { FilePath } from "../model/path.js";
import type { SourceRevision } from "../past/held.js";
import type { PastTree } from "../past/past-tree.js";
import type { RestoreRequest } from "./request.js";
import { blank, type Step } from "./step.js";

const UNREAD =
  "Its history at that point cannot be read, so this directory does not get the rights or the time that it had. See `safefile verify`, and set them by hand.";

/** What the directories above the restored entries were at the point. A restore needs that also where it selects none of them. */
export class Parents {
  private readonly unread = new Set<FilePath>();

  constructor(
    private readonly past: PastTree,
    private readonly request: Pick<RestoreRequest, "path" | "target">,
  ) {}

  /** `directory` is a path of the target. Undefined when nothing is known of it. */
  async at(directory: FilePath): Promise<SourceRevision | undefined> {
    const { path, target = path } = this.request;
    // The directories above another target stand for none of the source.
    if (this.request.target !== undefined && directory.length < target.length) return undefined;
    const source = (target === path ? directory : `${path}${directory.slice(target.length)}`) as FilePath;
    return await this.past.parentAt(source, () => this.unread.add(directory));
  }

  /** Its time. A failure costs only that. */
  async timeOf(directory: FilePath): Promise<bigint | undefined> {
    return (await this.at(directory).catch(() => void this.unread.add(directory)))?.mtimeNs;
  }

  /** An item for each directory whose history was asked for in vain, unless one of `steps` reports it already. */
  async leftBeside(steps: readonly Step[]): Promise<Step[]> {
    if (this.unread.size === 0) return [];
    const told = await setInSlices(steps, ({ path, action }) =>
      action === "FAILED" || action === "LEFT" ? [path] : [],
    );
    const paths = await filterInSlices(this.unread, (path) => !told.has(path));
    return paths.map((path) => ({ ...blank, path, type: "directory", action: "LEFT", note: UNREAD }));
  }
}
