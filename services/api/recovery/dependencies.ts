import type { RecoveryService } from "#gen/recovery_service_pb.js";
import type { History } from "../../history/history.js";
import type { Rebuild } from "../../index/feed/rebuild.js";
import type { Verifier } from "../../integrity/verify/verifier.js";
import type { Mirror } from "../../mirror/mirror.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import type { MoveEndFinder } from "../../read/query/move-ends.js";
import type { Revisions } from "../../read/query/revisions.js";
import type { Restores } from "../../restore/restores.js";
import type { Exports } from "../../restore/tar/exports.js";
import type { Imports } from "../../restore/tar/imports.js";
import type { Incarnation } from "../../storage/protocol/incarnation.js";
import type { Handlers } from "../grpc/call.js";
import type { Mutations } from "../mutations.js";
import type { Reading } from "../reading.js";

/** What the handlers of RecoveryService work on. */
export interface RecoveryDependencies {
  readonly mutations: Mutations;
  readonly revisions: Revisions;
  readonly moveEnds: MoveEndFinder;
  readonly reading: Reading;
  readonly rebuild: Rebuild;
  readonly history: History;
  readonly exports: Exports;
  readonly imports: Imports;
  readonly limits: { readonly uploadIdleMs: number };
  readonly restores: Restores;
  readonly incarnation: Incarnation;
  readonly incidents: Incidents;
  readonly verifier: Verifier;
  readonly mirror: Mirror | undefined;
}

/** The handler of one RPC of RecoveryService. */
export type RecoveryHandler<Rpc extends keyof Handlers<typeof RecoveryService>> = NonNullable<
  Handlers<typeof RecoveryService>[Rpc]
>;
