import type { RecoveryService } from "../../gen/safefile/v1/recovery_service_pb.js";
import type { Handlers } from "../grpc/call.js";
import { diffRevisions } from "./diff-revisions.js";
import { getRevision } from "./get-revision.js";
import { listIncidents } from "./list-incidents.js";
import { listRevisions } from "./list-revisions.js";
import type { RecoveryParts } from "./parts.js";
import { readRevision } from "./read-revision.js";
import { rebuildIndex } from "./rebuild-index.js";
import { rollbackFile } from "./rollback-file.js";
import { startRestore } from "./start-restore.js";
import { undeleteFile } from "./undelete-file.js";
import { watchRestore } from "./watch-restore.js";

/** The handlers of RecoveryService: one file each, named after the RPC. An RPC without one answers UNIMPLEMENTED. */
export const recoveryService = (on: RecoveryParts): Handlers<typeof RecoveryService> => ({
  listRevisions: listRevisions(on),
  readRevision: readRevision(on),
  rollbackFile: rollbackFile(on),
  startRestore: startRestore(on),
  watchRestore: watchRestore(on),
  getRevision: getRevision(on),
  diffRevisions: diffRevisions(on),
  undeleteFile: undeleteFile(on),
  rebuildIndex: rebuildIndex(on),
  listIncidents: listIncidents(on),
});
