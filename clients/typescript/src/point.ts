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

/**
 * Refuses a point under a name that the call does not take, because the call would silently use the live files.
 * `known` are the names that the call does take. If one of those is given, other keys are ignored.
 */
export function checkPointKeys(options: object, advice: string, ...known: readonly string[]): void {
  const given = Object.entries(options).flatMap(([key, value]) => (value ? key : []));
  if (given.some((key) => known.includes(key))) return;
  const misplaced = given.find((key) => POINT_KEY.test(key));
  if (misplaced) throw new TypeError(`${misplaced} is not an option of this call; ${advice}`);
}

export function pointMessage(asOf: AsOf): Pick<Point, "kind"> {
  checkAsOf(asOf);
  if (asOf instanceof Date) return { kind: { case: "time", value: timestampFromDate(asOf) } };
  if ("snapshot" in asOf) return { kind: { case: "snapshot", value: asOf.snapshot } };
  return { kind: { case: "operation", value: asOf.operation } };
}
