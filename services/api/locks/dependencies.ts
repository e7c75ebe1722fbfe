import type { LockService } from "#gen/lock_service_pb.js";
import type { Breaking } from "../../locks/client-locks/breaking.js";
import type { Broken } from "../../locks/client-locks/broken.js";
import type { ClientLocks } from "../../locks/client-locks/client-locks.js";
import type { LockFeed } from "../../locks/client-locks/feed.js";
import type { LockRecords } from "../../locks/client-locks/records.js";
import type { Leases } from "../../locks/leases/leases.js";
import type { Handlers } from "../grpc/call.js";
import type { Gate } from "../mutations.js";
import type { TargetLimits } from "./messages.js";

export interface LocksLimits extends TargetLimits {
  readonly lockTtlMs: number;
  readonly lockTtlMsMax: number;
  readonly lockWaitMs: number;
  readonly lockWaitMsMax: number;
}

/** What the handlers of LockService work on. */
export interface LocksDependencies {
  readonly volumeName: string;
  readonly limits: LocksLimits;
  readonly locks: ClientLocks;
  readonly gate: Gate;
  readonly leases: Leases;
  readonly records: LockRecords;
  readonly breaking: Breaking;
  readonly feed: LockFeed;
  /** Called for each lock that was broken; resolves once the incident is recorded, or cannot be. */
  readonly onBroken: (broken: Broken, traceId: string) => Promise<void>;
}

/** The handler of one RPC of LockService. */
export type LocksHandler<Rpc extends keyof Handlers<typeof LockService>> = NonNullable<
  Handlers<typeof LockService>[Rpc]
>;
