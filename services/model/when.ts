/** Parses times and durations as people type them. All commands use this, so they accept the same forms. */

const DAY_MS = 86_400_000;
/** The length of each unit, keyed by its printed name. `durationText` relies on the order, largest first. */
const UNIT_MS = { y: 365 * DAY_MS, w: 7 * DAY_MS, d: DAY_MS, h: 3_600_000, min: 60_000, s: 1_000, ms: 1 };
type Unit = keyof typeof UNIT_MS;
const UNITS: ReadonlyMap<string, Unit> = new Map(
  Object.entries({
    y: "year years",
    w: "week weeks",
    d: "day days",
    h: "hour hours",
    min: "m mins minute minutes",
    s: "sec secs second seconds",
    ms: "ms",
  }).flatMap(([unit, names]) => [unit, ...names.split(" ")].map((name): [string, Unit] => [name, unit as Unit])),
);
const PART = /(\d+(?:\.\d+)?) ?([a-z]+) ?/gy;
const DAY = /^(?:(\d{4})-(\d\d)-(\d\d)|(yesterday|today|tomorrow))(?:$|[t ](?=\d))/;
const CLOCK = /^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)? ?(z|utc|[+-]\d\d(?::?\d\d)?)?$/;
const DAYS_AHEAD: Readonly<Record<string, number>> = { yesterday: -1, today: 0, tomorrow: 1 };
const MONTHS = "January February March April May June July August September October November December".split(" ");

/** Whether a bare duration or time of day refers to the past or the future. */
export type Tense = "past" | "future";

const FORMS: Readonly<Record<Tense, string>> = {
  past: "Give a time as 10:30, yesterday or 2026-05-04T13:00:00Z, or how long ago as 10min, 2h, 1d.",
  future: "Give a time in the future, as 12h, 90d, 2030-01-31 or 2030-01-31T12:00:00Z.",
};

/** The milliseconds of `500ms`, `1h30min`, `1.5h` or `2 days`. Undefined for any other text. */
export function durationOf(text: string): number | undefined {
  // Reject a capital M as ambiguous: many programs read it as months, but here it would mean minutes.
  if (/M(?![a-zA-Z])/.test(text)) return undefined;
  const plain = text.trim().toLowerCase();
  let ms = 0;
  let length = 0;
  for (const [part, number, name] of plain.matchAll(PART)) {
    const unit = UNITS.get(name!);
    if (!unit) return undefined;
    ms += Number(number) * UNIT_MS[unit];
    length += part.length;
  }
  return length > 0 && length === plain.length ? Math.round(ms) : undefined;
}

/** A duration in the largest unit that gives a whole number, as `10min`. */
export function durationText(ms: number): string {
  const [unit, unitMs] = Object.entries(UNIT_MS).find(([, each]) => ms % each === 0) ?? ["ms", 1];
  return `${ms / unitMs}${unit}`;
}

/** Whether `text` is a date or time without a zone, or begins with a word such as "yesterday". */
export const isLocalTime = (text: string): boolean =>
  /^(\d\d?:|[ty])|^\d{4}-\d\d-\d\d([t ][\d:.,]+)?$/.test(text.trim().toLowerCase());

/** Parses a time; `safefile help --all` lists the forms. Throws RangeError. */
export function parseWhen(text: string, now: Date, tense: Tense = "past"): Date {
  try {
    const then = new Date(timeOf(text.trim(), now.getTime(), tense));
    if (Number.isNaN(then.getTime())) throw new RangeError(tense === "past" ? "That is too long ago." : "");
    return then;
  } catch (error) {
    throw new RangeError(`${(error as Error).message} ${FORMS[tense]}`.trim());
  }
}

function timeOf(text: string, nowMs: number, tense: Tense): number {
  const sign = tense === "past" ? -1 : 1;
  const duration = durationOf(tense === "past" ? text.replace(/ ago$/i, "") : text);
  if (duration !== undefined) return nowMs + sign * duration;
  const plain = text.toLowerCase();
  if (plain === "now") return nowMs;
  // As in git and date(1), these words alone mean the current time of day, not midnight.
  if (plain === "yesterday" || plain === "tomorrow") return nowMs + DAYS_AHEAD[plain]! * DAY_MS;
  const [head = "", year, month, day, word] = DAY.exec(plain) ?? [];
  const { clockMs, offsetMs } = clockOf(head && head === plain ? "0:00" : plain.slice(head.length));
  const at = (dayMs: number): number =>
    offsetMs === undefined ? localTime(dayMs + clockMs, head === plain) : dayMs + clockMs - offsetMs;
  if (year) return at(dayOf(Number(year), month!, Number(day)));
  const shownMs = nowMs + (offsetMs ?? offsetAt(nowMs));
  const todayMs = Math.floor(shownMs / DAY_MS) * DAY_MS;
  if (word) return at(todayMs + DAYS_AHEAD[word]! * DAY_MS);
  return at(sign * (todayMs + clockMs - shownMs) >= 0 ? todayMs : todayMs + sign * DAY_MS);
}

/** The start of a day in UTC. Throws for a day such as 30 February, which `Date` would silently move into March. */
function dayOf(year: number, month: string, day: number): number {
  const name = MONTHS[Number(month) - 1];
  if (name === undefined) throw new RangeError(`There is no month ${month}.`);
  const date = new Date(0);
  date.setUTCFullYear(year, Number(month) - 1, day);
  if (date.getUTCDate() !== day) throw new RangeError(`There is no ${day} ${name} ${year}.`);
  return date.getTime();
}

/** Parses a time of day. Returns the time since midnight, and the offset from UTC if the text has a zone. */
function clockOf(text: string): { clockMs: number; offsetMs?: number } {
  const [, hour, minute, second = "0", fraction = "", zone] = CLOCK.exec(text) ?? [];
  if (hour === undefined) throw new RangeError("");
  if (Number(hour) > 23)
    throw new RangeError(`There is no hour ${hour}: a day ends with 23:59:59, and midnight is 00:00.`);
  if (Number(minute) > 59) throw new RangeError(`There is no minute ${minute}.`);
  if (second === "60") throw new RangeError("Leap seconds are not counted here: give the second before or after.");
  if (Number(second) > 59) throw new RangeError(`There is no second ${second}.`);
  const seconds = (Number(hour) * 60 + Number(minute)) * 60 + Number(second);
  const clockMs = seconds * 1_000 + Number(fraction.padEnd(3, "0").slice(0, 3));
  if (zone === undefined) return { clockMs };
  const [, hours = "0", minutes = "0"] = /(\d\d):?(\d\d)?/.exec(zone) ?? [];
  if (Number(hours) > 23 || Number(minutes) > 59) throw new RangeError(`There is no time zone ${zone}.`);
  return { clockMs, offsetMs: (zone.startsWith("-") ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000 };
}

const offsetAt = (ms: number): number => -Math.round(new Date(ms).getTimezoneOffset() * 60_000);

/**
 * Converts a local wall-clock time to epoch time. `shownMs` is the clock's reading, encoded as if it were UTC. Throws
 * if daylight saving skips or repeats that time.
 *
 * `isStartOfDay` means that the user gave only a date. The result is then the first moment of that day, even in a zone
 * where daylight saving skips or repeats midnight.
 */
function localTime(shownMs: number, isStartOfDay: boolean): number {
  const offsets = [...new Set([offsetAt(shownMs - DAY_MS), offsetAt(shownMs + DAY_MS)])];
  const [first, second] = offsets.map((offset) => shownMs - offset).filter((ms) => ms + offsetAt(ms) === shownMs);
  if (isStartOfDay) return first ?? shownMs - offsets[0]!;
  if (first !== undefined && second === undefined) return first;
  const what = first === undefined ? "skips that time" : "shows that time twice";
  throw new RangeError(`The local clock ${what}, because of daylight saving. Add a zone, as Z or +02:00.`);
}
