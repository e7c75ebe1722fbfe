/** How an operation got its lease, the expiring lock on its paths. Only telemetry reads this. */
export interface LeaseWait {
  readonly waitedMs: number;
  /** Whether another operation or a client lock was in the way. */
  readonly hasWaited: boolean;
  /** Whether this replica had kept the lease from an earlier change, so that it asked no lock server. */
  readonly isKept: boolean;
  /** The trace ids of the call that blocked this operation, if known. They are empty if that call was not traced. */
  readonly holder: { readonly traceId: string; readonly spanId: string } | undefined;
}
