import { types } from "node:util";
import { type Timestamp, timestampFromDate } from "@bufbuild/protobuf/wkt";

/** The modification time of a file, from the year 1 to 9999. A Timestamp is finer than milliseconds. */
export type ModifiedTime = Date | Pick<Timestamp, "seconds" | "nanos">;

/** The time as a field of a request, or no field when it is not given. */
export function updateTimeOf(modifiedTime: ModifiedTime | undefined) {
  if (modifiedTime === undefined) return {};
  return { updateTime: types.isDate(modifiedTime) ? timestampFromDate(modifiedTime) : modifiedTime };
}

/** The time to the nanosecond, which a Date cannot hold. */
export function timeOf(timeNs: bigint): { readonly seconds: bigint; readonly nanos: number } {
  const nanos = ((timeNs % 1_000_000_000n) + 1_000_000_000n) % 1_000_000_000n;
  return { seconds: (timeNs - nanos) / 1_000_000_000n, nanos: Number(nanos) };
}
