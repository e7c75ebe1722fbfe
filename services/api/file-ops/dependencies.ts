import type { FileOpsService } from "#gen/file_ops_service_pb.js";
import type { Listing } from "../../read/query/listing.js";
import type { Outcomes } from "../../read/query/outcomes.js";
import type { Revisions } from "../../read/query/revisions.js";
import type { Trees } from "../../read/query/tree.js";
import type { Watches } from "../../read/watch/watches.js";
import type { Handlers } from "../grpc/call.js";
import type { Mutations } from "../mutations.js";
import type { Reading } from "../reading.js";
import type { Copies } from "./copies.js";

export interface UploadCallLimits {
  readonly uploadIdleMs: number;
  readonly uploadEndRequired: boolean;
  readonly receiveWindowBytes: number;
}

export interface WriteFilesLimits {
  /** How many writes of one stream may be under way. With more, the stream is not read until one is answered. */
  readonly writesInFlightMax: number;
}

/** What the handlers of FileOpsService work on. */
export interface FileOpsDependencies {
  readonly mutations: Mutations;
  readonly listing: Listing;
  readonly reading: Reading;
  readonly copies: Copies;
  readonly trees: Trees;
  readonly revisions: Revisions;
  readonly outcomes: Outcomes;
  readonly watches: Watches;
  readonly limits: WriteFilesLimits & UploadCallLimits;
  /** Aborted when this replica gives up the changes that have not reached the journal. */
  readonly aborting: AbortSignal;
}

/** The handler of one RPC of FileOpsService. */
export type FileOpsHandler<Rpc extends keyof Handlers<typeof FileOpsService>> = NonNullable<
  Handlers<typeof FileOpsService>[Rpc]
>;
