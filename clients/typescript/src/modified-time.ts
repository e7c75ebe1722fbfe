import { type Timestamp, timestampFromDate } from "@bufbuild/protobuf/wkt";

/** The modification time of a file, from the year 1 to 9999. A Timestamp is finer than milliseconds. */
export type ModifiedTime = Date | Pick<Timestamp, "seconds" | "nanos">;

/** The time as a field of a request, or no field when it is not given. */
export function updateTimeOf(modifiedTime: ModifiedTime | undefined) {
  if (modifiedTime === undefined) return {};
  return { updateTime: modifiedTime instanceof Date ? timestampFromDate(modifiedTime) : modifiedTime };
}
