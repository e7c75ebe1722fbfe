/** Turns the text of a setting into its value, and explains values and names that are refused. */
import type { z } from "zod";
import { mayHoldSecret } from "./secret-urls.js";

/** A setting as it is written in the file or a variable. */
export interface RawSetting {
  /** The text as written, not the value that YAML makes of it: YAML would read 1.000 as 1. */
  readonly value: string | readonly string[];
  /** Such as "safefile.yaml, line 3". */
  readonly where: string;
}

/**
 * Matches numbers such as 10.000. They are refused, because that is ten thousand in some countries and ten in others.
 */
const AMBIGUOUS = /^[+-]?\d{1,3}([.,]\d{3})+$/;
const GROUPED = /^\d{1,3}(_\d{3})+$/;
const MEASURED = /^(\d+(?:\.\d+)?)\s*([a-z]+)$/i;
const MS = { ms: 1, s: 1_000, sec: 1_000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 };
const BYTES = {
  b: 1,
  k: 2 ** 10,
  kb: 2 ** 10,
  kib: 2 ** 10,
  m: 2 ** 20,
  mb: 2 ** 20,
  mib: 2 ** 20,
  g: 2 ** 30,
  gb: 2 ** 30,
  gib: 2 ** 30,
};
const SHOWN_CHARS_MAX = 120;

/** Parses a whole number. Returns anything else unchanged, so that the schema refuses it. */
export function toWholeNumber(value: unknown): unknown {
  if (typeof value !== "string") return value;
  const text = GROUPED.test(value) ? value.replaceAll("_", "") : value;
  const number = Number(text);
  return text === "" || AMBIGUOUS.test(text) || !Number.isInteger(number) ? value : number;
}

/** The value for a message: quoted, shortened, and only up to the name of its setting if it may hold a secret. */
export function shown(text: string): string {
  const open = mayHoldSecret(text) ? `${/^\w+: /.exec(text)?.[0] ?? ""}…` : text;
  return JSON.stringify(open.length > SHOWN_CHARS_MAX ? `${open.slice(0, SHOWN_CHARS_MAX)}…` : open);
}

const unitOf = (key: string): "milliseconds" | "bytes" | undefined =>
  /Ms(Max)?$/.test(key) ? "milliseconds" : key.includes("Bytes") ? "bytes" : undefined;

/** Suggests the plain number for one that is written with a unit (10s) or a separator (10.000). */
function insteadOf(key: string, value: string): string {
  if (AMBIGUOUS.test(value)) return `: write ${value.replace(/[.,]/g, "")}, if that is what it means`;
  const [, amount, unit = ""] = MEASURED.exec(value) ?? [];
  const units: Readonly<Record<string, number>> = unitOf(key) === "bytes" ? BYTES : unitOf(key) ? MS : {};
  const factor = Object.hasOwn(units, unit.toLowerCase()) ? units[unit.toLowerCase()] : undefined;
  return amount && factor ? `: write ${Math.round(Number(amount) * factor)}` : "";
}

/** Explains a refused setting in one line: its name, what it must be, its value, and where that is written. */
export function settingProblemOf(key: string, written: RawSetting | undefined, issue: z.core.$ZodIssue): string {
  const value = typeof written?.value === "string" ? written.value : written?.value.join(",");
  const quoted = /Urls?$/.test(key) ? "" : `${shown(value ?? "")} `;
  const at = written === undefined ? "" : ` (${quoted}in ${written.where})`;
  return `${key}: ${said(key, value ?? "", issue)}${at}`;
}

function said(key: string, value: string, issue: z.core.$ZodIssue): string {
  const unit = unitOf(key);
  if (issue.code === "invalid_type" && (issue.expected === "number" || issue.expected === "int"))
    return `must be a whole number${unit ? ` of ${unit}` : ""}${insteadOf(key, value)}`;
  if (issue.code === "too_small" && issue.origin === "number")
    return `must be at least ${issue.minimum}${unit ? ` ${unit}` : ""}`;
  if (issue.code === "too_big" && issue.origin === "number")
    return `must be at most ${issue.maximum}${unit ? ` ${unit}` : ""}`;
  if (issue.code === "invalid_value") return `must be one of ${issue.values.join(", ")}`;
  return issue.message;
}

/** Reduces a name to its letters and digits, so that lease_ms, LEASEMS and SAFEFILE_LEASE_MS match leaseMs. */
const plain = (name: string): string =>
  name
    .toLowerCase()
    .replace(/[^a-z0-9]/g, "")
    .replace(/^safefile/, "");

/** The settings that were removed, each with what holds in its place. */
const REMOVED = new Map([
  [plain("chunkBytes"), "the replica chooses the size of chunks"],
  [
    plain("upgradeAfterMs"),
    "a replica migrates the volume at its start, and there is no way back, so make a backup first",
  ],
  [plain("uploadEndRequired"), "every upload now needs an end marker, a size or a digest"],
]);

/** Explains in one line that a setting does not exist, and which name was probably meant or why it is gone. */
export function unknownName(name: string, where: string | undefined, names: readonly string[]): string {
  const at = where ? ` (${where})` : "";
  const instead = REMOVED.get(plain(name));
  if (instead) return `${name}: this setting no longer exists, so delete it; ${instead}${at}`;
  const meant = names.find((each) => plain(each) === plain(name));
  return `${name}: no such setting${meant ? `; it is spelled ${meant}` : ""}${at}`;
}
