/**
 * The calls that are served while the journal replay is unfinished, unless they read a file that it has yet to restore.
 */
export const READS: ReadonlySet<string> = new Set([
  ...["StatFile", "ReadFile", "ListFiles", "ListRevisions", "GetRevision", "ReadRevision", "DiffRevisions"],
  ...["StatPast", "ReadPast", "ListPast", "ListDeleted", "ListOperations", "DiffTree", "GetUsage"],
  ...["ListIncidents", "ListAuditEvents", "VerifyAudit", "DrainReplica", "GetVersion", "GetReport", "GetMirror"],
]);
