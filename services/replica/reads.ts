/** Calls that are answered while files cannot be brought back, as far as they read none of those. */
export const READS: ReadonlySet<string> = new Set([
  ...["StatFile", "ReadFile", "ListFiles", "ListRevisions", "GetRevision", "ReadRevision", "DiffRevisions"],
  ...["StatPast", "ReadPast", "ListPast", "ListDeleted", "ListOperations", "DiffTree", "GetUsage"],
  ...["ListIncidents", "ListAuditEvents", "VerifyAudit", "DrainReplica", "GetVersion", "GetReport", "GetMirror"],
]);
