import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";

/**
 * Characters that cannot be seen, or that reorder the text around them. Joiners are part of emoji and of some scripts.
 */
const HIDDEN = /(?!\u200c|\u200d)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

const codeOf = (character: string): string =>
  character === "\r" ? "␍" : `‹U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}›`;

/** One line of a user's text, with hidden characters spelled out, so that no name can look like another. */
export const visible = (text: string): string => text.replace(HIDDEN, (each) => (each === "\t" ? each : codeOf(each)));

export const count = (value: number | bigint): string => value.toLocaleString("en");
export const counted = (value: number | bigint, noun: string): string =>
  `${count(value)} ${noun}${Number(value) === 1 ? "" : "s"}`;
export const rounded = (value: number): string =>
  value.toLocaleString("en", value >= 100 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 });

export function bytes(value: number | bigint): string {
  const power = Math.max(0, Math.floor(Math.log2(Number(value)) / 10));
  return `${rounded(Number(value) / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"][power]}`;
}

export function duration(ms: number): string {
  if (ms < 1_000) return `${rounded(ms)} ms`;
  if (ms < 120_000) return `${rounded(ms / 1_000)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${rounded(ms / 3_600_000)} h` : `${rounded(ms / 86_400_000)} days`;
}

/** Rounds down, so that a single failure never shows as 100 %. */
export const percent = (share: number | undefined): string =>
  share === undefined ? "–" : `${Math.floor(share * 10_000 + 1e-9) / 100} %`;

export const msOf = (time: Timestamp | undefined): number => (time ? timestampMs(time) : 0);

const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const DAY = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium" });

/** In the browser's time zone, such as "Yesterday, 14:05:09". */
export function moment(ms: number): string {
  const daysAgo = Math.round((new Date().setHours(0, 0, 0, 0) - new Date(ms).setHours(0, 0, 0, 0)) / 86_400_000);
  return `${["Today", "Yesterday"][daysAgo] ?? DAY.format(ms)}, ${CLOCK.format(ms)}`;
}

/** "Partially failed" for PARTIALLY_FAILED. */
export const words = (name = "UNKNOWN"): string => name.charAt(0) + name.slice(1).toLowerCase().replaceAll("_", " ");

export const callerName = (identity: string): string => visible(identity) || "anonymous";
export const nameOf = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
