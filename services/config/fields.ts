/** Units and schema builders that the files of settings share. */
import { z } from "zod";
import { toWholeNumber } from "./value.js";

export const KiB = 1024;
export const MiB = 1024 * KiB;
export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;

const whole = (min: number, max: number) => z.preprocess(toWholeNumber, z.number().int().min(min).max(max));
export const number = (value: number, min: number, max: number, reason: string) =>
  whole(min, max).default(value).describe(reason);
export const optionalNumber = (min: number, max: number, reason: string) => whole(min, max).optional().describe(reason);

/** A list, or a text with commas in between. */
export const list = z.preprocess(
  (value) => (typeof value === "string" ? value.split(",").flatMap((each) => each.trim() || []) : value),
  z.array(z.string().min(1)),
);

export const text = (reason: string) => z.string().min(1).optional().describe(reason);
/** The name of a file. */
export const file = text;

export const flag = (reason: string) =>
  z
    .preprocess((value) => (typeof value === "string" ? value.toLowerCase() : value), z.enum(["false", "true"]))
    .default("false")
    .transform((value) => value === "true")
    .describe(reason);
