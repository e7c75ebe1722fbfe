import { type DirectoryRights, permissionsIn } from "../../model/attributes/acl.js";
import { ancestorsOf, type FilePath, parentOf } from "../../model/paths/path.js";
import type { PathChange } from "../../model/record.js";
import type { FillStep } from "../../volume/fill/job.js";
import { volumeUser } from "../../volume/user.js";
import type { RebuildPlan } from "./plan.js";

type Recorded = Pick<PathChange, "directoryMode" | "directoryRights"> & { readonly mtimeNs: bigint | undefined };

/** The directories of a rebuild plan, including parents without a revision. Their permissions are applied last. */
export class PlannedDirectories {
  /** All directories to create, each after its parent. */
  readonly paths: readonly FilePath[];
  /** The number of directories that have no revision. */
  readonly unrecorded: number;
  /**
   * The recorded attributes of each directory that has a revision, or "unread" until the record is found. If the record
   * is never found, the directory keeps its initial mode, which denies access to other users.
   */
  private readonly recorded = new Map<FilePath, Recorded | "unread">();

  constructor({ entries, emptied }: RebuildPlan) {
    const all = new Set(emptied.flatMap((path) => [path, ...ancestorsOf(path)]));
    for (const [path, { type }] of entries) {
      if (type === "directory") this.recorded.set(path, "unread");
      if (!all.has(parentOf(path) as FilePath)) for (const above of ancestorsOf(path)) all.add(above);
      if (type === "directory") all.add(path);
    }
    this.paths = [...all].sort();
    this.unrecorded = all.size - this.recorded.size;
  }

  note({ path, directoryMode, directoryRights, mtimeNs }: PathChange): void {
    this.recorded.set(path, { directoryMode, directoryRights, mtimeNs: mtimeNs || undefined });
  }

  /**
   * The steps that apply permissions. Children come first, since a parent's final mode may lock this user out. `root`
   * has the permissions of the volume's root.
   */
  rightsSteps(root: DirectoryRights): FillStep[] {
    const given = new Map<string, DirectoryRights>([["", root]]);
    const steps: FillStep[] = [];
    // Choose the owner of directories without a revision. If the superuser runs the rebuild, use the owner of the
    // volume's top directory, because the replicas run as that user and must be able to write there.
    const own = volumeUser();
    const maker = own.uid === 0 && root.owner.uid !== 0 ? root.owner : own;
    for (const path of this.paths) {
      const recorded = this.recorded.get(path);
      const known = recorded === "unread" ? undefined : recorded;
      const made = madeIn(given.get(parentOf(path))!, known?.directoryMode, maker);
      const rights = known?.directoryRights ?? made.rights;
      given.set(path, rights);
      if (recorded !== "unread") steps.push({ is: "rights", path, mode: made.mode, rights, mtimeNs: known?.mtimeNs });
    }
    return steps.reverse();
  }
}

/** The mode, owner and ACLs that a plain `mkdir` by the user `maker` would produce in `parent`. */
function madeIn(
  parent: DirectoryRights,
  wanted: number | undefined,
  maker: DirectoryRights["owner"],
): { mode: number; rights: DirectoryRights } {
  const { setgid, defaultAcl } = parent;
  const { mode, acl } = permissionsIn(parent, "directory", wanted);
  const owner = { uid: maker.uid, gid: setgid ? parent.owner.gid : maker.gid };
  return { mode, rights: { owner, setgid, acl, defaultAcl, systemXattrs: undefined } };
}
