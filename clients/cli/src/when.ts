/** The parsers of options that take a time or a duration. */
import { InvalidArgumentError } from "commander";
import { durationOf, parseWhen as parseTime, type Tense } from "#services/model/when.js";

/** The largest --timeout. Node's timers overflow at just under 25 days. */
const TIMEOUT_MS_MAX = 24 * 86_400_000;
/**
 * The longest accepted retention period, about 3,000 years. It fits into a protobuf Duration, which holds up to 10,000
 * years.
 */
const KEEP_MS_MAX = 1e14;

export function parseWhen(text: string, now: Date, tense?: Tense): Date {
  try {
    return parseTime(text, now, tense);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

/** Parses a future time, given either as a time or as a duration from now. */
export function parseEnd(text: string, now: Date): Date {
  const end = parseWhen(text, now, "future");
  if (end > now) return end;
  throw new InvalidArgumentError("That is over. Give a time in the future, or a duration as 12h or 90d.");
}

/** Parses a duration into milliseconds. If it is invalid or out of bounds, the error message is `Give <forms>.` */
export function parseDuration(text: string, msMin: number, msMax: number, forms: string): number {
  const ms = durationOf(text);
  if (ms !== undefined && ms >= msMin && ms <= msMax) return ms;
  throw new InvalidArgumentError(`Give ${forms}.`);
}

/** Appends "s" to a bare number, for the options that read such a number as seconds. */
export const withUnit = (text: string): string => (/^[\d.]+$/.test(text) ? `${text}s` : text);

export const parseTimeout = (text: string): number =>
  parseDuration(withUnit(text), 1, TIMEOUT_MS_MAX, "a duration from 1ms to 24d, as 500ms, 5s, 2min");

/**
 * Rejects the unit `m` in a retention period. A user of restic or borg means six months by `6m`, and keeping only six
 * minutes would delete history. Next to hours or seconds, as in `1h30m`, `m` clearly means minutes and is accepted.
 */
function refuseMonths(text: string): void {
  if (/\d ?m(?![a-z])/i.test(text.replace(/h ?[\d.]+ ?m|m ?[\d.]+ ?s/, "")))
    throw new InvalidArgumentError("m could mean minutes or months: write 10min, or days as 180d.");
}

/** Parses how long something is kept into whole seconds. */
export function parseKeepWithin(text: string): number {
  refuseMonths(text);
  return Math.ceil(parseDuration(text, 1, KEEP_MS_MAX, "a duration as 10min, 36h, 30d, 8w or 1y") / 1_000);
}

/** Parses a duration, or an expiry time, into whole seconds from now. */
export function parseLifetime(text: string, now: Date): number {
  refuseMonths(text);
  return Math.ceil((parseEnd(text, now).getTime() - now.getTime()) / 1_000);
}
