import type { DescMethod } from "@bufbuild/protobuf";
import { rowNamed } from "../../access/rpc-table.js";
import { isAskedWatch } from "./asked-watch.js";

export const streamsRequests = ({ methodKind }: DescMethod): boolean =>
  methodKind === "client_streaming" || methodKind === "bidi_streaming";
export const streamsAnswers = ({ methodKind }: DescMethod): boolean =>
  methodKind === "server_streaming" || methodKind === "bidi_streaming";
export const isWatch = (method: DescMethod): boolean =>
  isAskedWatch(method) || rowNamed(method.name).traffic === "watch";

/** Whether the RPC works while the volume hangs, because an administrator needs it then. */
export const worksWithoutVolume = ({ name }: DescMethod): boolean => rowNamed(name).servedWhile === "hanging";

/**
 * Whether the RPC carries many independent changes on one stream. Each change gets its own result message, so an error
 * of the call as a whole does not describe any single change.
 */
export const hasManyChanges = ({ name }: DescMethod): boolean => rowNamed(name).traffic === "changes";

/** The RPC's name without its package, such as "FileOpsService/WriteFile". */
export const shortNameOf = ({ parent, name }: DescMethod): string => `${parent.name}/${name}`;
