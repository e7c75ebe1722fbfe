import { types } from "node:util";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { Point } from "./gen/safefile/v1/common_pb.js";

/** A point in the past: a time, the moment right after the operation with this id, or the snapshot of this name. */
export type AsOf = Date | { readonly operation: string } | { readonly snapshot: string };

/** Validates `asOf` at run time, for plain JavaScript callers. */
export function checkAsOf(asOf: unknown): void {
  if (types.isDate(asOf) || (asOf && typeof asOf === "object" && ("snapshot" in asOf || "operation" in asOf))) return;
  throw new TypeError("asOf must be given as a Date, as { snapshot: NAME } or as { operation: ID }");
}

/** Matches the option names by which a caller might try to pass a point in the past, such as `asOf` or `snapshot`. */
const POINT_KEY = /^(as_?of(_?(time|snapshot|operation))?|snapshot|point)$/i;

/**
 * Throws if `options` gives a point in the past under a name that this call does not support. The option would
 * otherwise be ignored, and the caller would mistake current files for past ones. `known` are the supported names. If
 * `options` has one of those, nothing is checked.
 */
export function checkPointKeys(options: object, advice: string, ...known: readonly string[]): void {
  const given = Object.entries(options).flatMap(([key, value]) => (value ? key : []));
  if (given.some((key) => known.includes(key))) return;
  const misplaced = given.find((key) => POINT_KEY.test(key));
  if (misplaced) throw new TypeError(`${misplaced} is not an option of this call; ${advice}`);
}

export function pointMessage(asOf: AsOf): Pick<Point, "kind"> {
  checkAsOf(asOf);
  if (types.isDate(asOf)) return { kind: { case: "time", value: timestampFromDate(asOf) } };
  if ("snapshot" in asOf) return { kind: { case: "snapshot", value: asOf.snapshot } };
  return { kind: { case: "operation", value: asOf.operation } };
}
