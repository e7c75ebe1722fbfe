/** The flags that all commands for a change share. */
export interface ChangeFlags {
  readonly requestId?: string;
  readonly ifRevision?: number;
  readonly etag?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly lockId?: string;
}
