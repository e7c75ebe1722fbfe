import type { Manifests } from "../../history/manifest/manifests.js";
import { type DirectoryRights, permissionsIn } from "../../model/attributes/acl.js";
import { CLOSED_MODE } from "../../model/attributes/directory-access.js";
import { ancestorsOf, type FilePath, parentOf } from "../../model/paths/path.js";
import type { PathChange } from "../../model/record.js";
import { lastAccessOf, type OwnAccess } from "../../past/last-access.js";
import type { SeenParent } from "../../past/seen-parents.js";
import { parentsIn } from "../../storage/journal/stored-parents.js";
import type { FillStep } from "../../volume/fill/job.js";
import { volumeUser } from "../../volume/user.js";
import type { RebuildPlan } from "./plan.js";

type Recorded = OwnAccess & { readonly mtimeNs: bigint | undefined };

/** The directories of a rebuild plan, including parents without a revision. Their permissions are applied last. */
export class PlannedDirectories {
  /** All directories to create, each after its parent. */
  readonly paths: readonly FilePath[];
  /**
   * The recorded attributes of each directory that has a revision, or "unread" until the record is found. If the record
   * is never found, the directory keeps its initial mode, which denies access to other users.
   */
  private readonly recorded = new Map<FilePath, Recorded | "unread">();
  /** What the newest change below each directory has recorded of it. */
  private readonly seen = new Map<FilePath, SeenParent>();

  constructor({ entries, emptied }: RebuildPlan) {
    const all = new Set(emptied.flatMap((path) => [path, ...ancestorsOf(path)]));
    for (const [path, { type }] of entries) {
      if (type === "directory") this.recorded.set(path, "unread");
      if (!all.has(parentOf(path) as FilePath)) for (const above of ancestorsOf(path)) all.add(above);
      if (type === "directory") all.add(path);
    }
    this.paths = [...all].sort();
  }

  /** The directories whose rights no record has. They stay closed to other users. */
  get unknown(): FilePath[] {
    return this.paths.filter((path) => !this.recorded.has(path) && !this.seen.has(path));
  }

  /** Notes the revision of a directory. */
  note({ path, directoryMode: mode, directoryRights: rights, mtimeNs }: PathChange, timeMs: number): void {
    this.recorded.set(path, { mode, rights, timeMs, mtimeNs: mtimeNs || undefined });
  }

  /** Whether a change of `path` at that time could tell anything new of its parents. */
  mayLearnFrom(path: FilePath, timeMs: number): boolean {
    return timeMs > (this.seen.get(parentOf(path) as FilePath)?.timeMs ?? 0);
  }

  noteParents(change: PathChange, timeMs: number): void {
    if (!change.parents || !this.mayLearnFrom(change.path, timeMs)) return;
    for (const [path, access] of parentsIn(change))
      if (timeMs > (this.seen.get(path)?.timeMs ?? 0)) this.seen.set(path, { ...access, timeMs });
  }

  /**
   * The steps that apply permissions. Children come first, since a parent's final mode may lock this user out. `root`
   * has the permissions of the volume's root.
   */
  async rightsSteps(root: DirectoryRights, manifests: Manifests): Promise<FillStep[]> {
    const given = new Map<string, DirectoryRights>([["", root]]);
    const steps: FillStep[] = [];
    // Choose the owner of directories without recorded rights. If the superuser runs the rebuild, use the owner of the
    // volume's top directory, because the replicas run as that user and must be able to write there.
    const own = volumeUser();
    const maker = own.uid === 0 && root.owner.uid !== 0 ? root.owner : own;
    for (const path of this.paths) {
      const recorded = this.recorded.get(path);
      const known = recorded === "unread" ? undefined : recorded;
      const last = await lastAccessOf(manifests, path, known, this.seen.get(path));
      const made = madeIn(given.get(parentOf(path))!, last?.mode ?? CLOSED_MODE, maker);
      const rights = last?.rights ?? made.rights;
      given.set(path, rights);
      if (recorded !== "unread") steps.push({ is: "rights", path, mode: made.mode, rights, mtimeNs: known?.mtimeNs });
    }
    return steps.reverse();
  }
}

/** The mode, owner and ACLs that a plain `mkdir` by the user `maker` would produce in `parent`. */
function madeIn(
  parent: DirectoryRights,
  wanted: number,
  maker: DirectoryRights["owner"],
): { mode: number; rights: DirectoryRights } {
  const { setgid, defaultAcl } = parent;
  const { mode, acl } = permissionsIn(parent, "directory", wanted);
  const owner = { uid: maker.uid, gid: setgid ? parent.owner.gid : maker.gid };
  return { mode, rights: { owner, setgid, acl, defaultAcl, systemXattrs: undefined } };
}
