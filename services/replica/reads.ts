/**
 * The read-only RPCs that stay available during an incomplete recovery. After a host restart, the journal is replayed
 * to rewrite lost file changes, and a full or read-only volume can block that. These RPCs then fail only for the files
 * that are still to be rewritten.
 */
export const READS: ReadonlySet<string> = new Set([
  ...["StatFile", "ReadFile", "ListFiles", "ListRevisions", "GetRevision", "ReadRevision", "DiffRevisions"],
  ...["StatPast", "ReadPast", "ListPast", "ListDeleted", "ListOperations", "DiffTree", "GetUsage"],
  ...["ListIncidents", "ListAuditEvents", "VerifyAudit", "DrainReplica", "GetVersion", "GetReport", "GetMirror"],
]);
