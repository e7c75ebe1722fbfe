import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { Point } from "./gen/safefile/v1/common_pb.js";

/** A point in the past: a time, the moment right after the operation with this id, or the snapshot of this name. */
export type AsOf = Date | { readonly operation: string } | { readonly snapshot: string };

/** Validates `asOf` at run time, for plain JavaScript callers. */
export function checkAsOf(asOf: unknown): void {
  if (asOf instanceof Date || (asOf && typeof asOf === "object" && ("snapshot" in asOf || "operation" in asOf))) return;
  throw new TypeError("asOf must be given as a Date, as { snapshot: NAME } or as { operation: ID }");
}

export function pointMessage(asOf: AsOf): Pick<Point, "kind"> {
  checkAsOf(asOf);
  if (asOf instanceof Date) return { kind: { case: "time", value: timestampFromDate(asOf) } };
  if ("snapshot" in asOf) return { kind: { case: "snapshot", value: asOf.snapshot } };
  return { kind: { case: "operation", value: asOf.operation } };
}
