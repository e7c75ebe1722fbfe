import { status as Code } from "@grpc/grpc-js";
import type { ListOptions } from "./client-options.js";
import { type Revision, RevisionKind } from "./gen/safefile/v1/common_pb.js";
import type { ListRevisionsResponse } from "./gen/safefile/v1/recovery_service_pb.js";
import { SafefileError } from "./safefile-error.js";

export interface RevisionsOptions extends Omit<ListOptions, "onLeftOut" | "verify"> {
  /** Also list the revisions that the file had before it was moved. Their `path` is the file's name at that time. */
  readonly follow?: boolean;
  /**
   * Called if `follow` is set but a name was left out, because more than 64 had revisions at the same time. Without
   * this callback, the listing then fails.
   */
  readonly onNotFollowed?: () => void;
}

export function revisionsIn({ revisions, followed }: ListRevisionsResponse, options: RevisionsOptions): Revision[] {
  if (!options.follow || followed || !revisions.some(({ kind, etag }) => kind === RevisionKind.MOVE && etag))
    return revisions;
  if (!options.onNotFollowed)
    throw new SafefileError(Code.UNIMPLEMENTED, "The replica did not follow a move. List the old name by itself.");
  options.onNotFollowed();
  return revisions;
}
