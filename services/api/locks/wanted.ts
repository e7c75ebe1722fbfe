import type { LockRow } from "../../locks/leases/server.js";
import type { canonicalDirectory } from "../grpc/canonical-path.js";
import { touches } from "./messages.js";

/** Whether a listing or a watch of `path` includes this lock. */
export function isWanted(
  { entry }: LockRow,
  path: ReturnType<typeof canonicalDirectory>,
  clientLocksOnly: boolean,
): boolean {
  return touches(entry.targets, path) && (entry.owner.isClientLock || !clientLocksOnly);
}
