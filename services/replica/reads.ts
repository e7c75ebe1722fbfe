/**
 * The RPCs that are served even if the journal replay after a host restart is unfinished. They are still refused for a
 * file that the replay has yet to restore.
 */
export const READS: ReadonlySet<string> = new Set([
  ...["StatFile", "ReadFile", "ListFiles", "ListRevisions", "GetRevision", "ReadRevision", "DiffRevisions"],
  ...["StatPast", "ReadPast", "ListPast", "ListDeleted", "ListOperations", "DiffTree", "GetUsage"],
  ...["ListIncidents", "ListAuditEvents", "VerifyAudit", "DrainReplica", "GetVersion", "GetReport", "GetMirror"],
]);
