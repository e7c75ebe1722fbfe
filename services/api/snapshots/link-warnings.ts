import type { Snapshot } from "../../model/snapshot.js";
import { ignoreAbsentRevision } from "../../read/query/lost.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Rights } from "../grpc/rights.js";

/** A warning if the path of a snapshot was a symbolic link when it was made. */
export async function linkWarnings({ revisions }: ApiDependencies, snapshot: Snapshot, rights: Rights) {
  const { path } = snapshot;
  if (path === "" || !rights.mayRead(path)) return [];
  const revision = await revisions.numberIn(snapshot, path).catch(ignoreAbsentRevision);
  // If the revision is damaged or was removed, skip the warning and do not fail. A restore from the snapshot reports
  // that problem when it needs the revision.
  const found = revision ? await revisions.find(path, revision).catch(ignoreAbsentRevision) : undefined;
  return found?.content?.link ? [`The snapshot has only the link ${path}, and not the files to which it leads.`] : [];
}
