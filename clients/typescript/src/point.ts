import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { Point } from "./gen/safefile/v1/common_pb.js";

/** A point in the past: a time, the moment right after the operation with this id, or the snapshot of this name. */
export type AsOf = Date | { readonly operation: string } | { readonly snapshot: string };

/** Validates `asOf` at run time, for plain JavaScript callers. */
export function checkAsOf(asOf: unknown): void {
  if (asOf instanceof Date || (asOf && typeof asOf === "object" && ("snapshot" in asOf || "operation" in asOf))) return;
  throw new TypeError("asOf must be given as a Date, as { snapshot: NAME } or as { operation: ID }");
}

/** The names that a point has in other calls, in the protos and in the command. */
const POINT_KEY = /^(as_?of(_?(time|snapshot|operation))?|snapshot|point)$/i;

/** A call that ignored a point would answer with the live files. `known` is the option that this call does take. */
export function checkPointKeys(options: object, advice: string, known?: string): void {
  for (const [key, value] of Object.entries(options))
    if (value !== undefined && key !== known && POINT_KEY.test(key))
      throw new TypeError(`${key} is not an option of this call; ${advice}`);
}

export function pointMessage(asOf: AsOf): Pick<Point, "kind"> {
  checkAsOf(asOf);
  if (asOf instanceof Date) return { kind: { case: "time", value: timestampFromDate(asOf) } };
  if ("snapshot" in asOf) return { kind: { case: "snapshot", value: asOf.snapshot } };
  return { kind: { case: "operation", value: asOf.operation } };
}
