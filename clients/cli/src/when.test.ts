import assert from "node:assert/strict";
import test from "node:test";
import { parseTimeout, parseWhen } from "./when.js";

const NOW = new Date("2026-05-04T12:00:00Z");

test("a time is RFC 3339 with a zone, or how long ago", () => {
  for (const [text, expected] of [
    ["2026-05-04T11:00:00Z", "2026-05-04T11:00:00.000Z"],
    ["2026-05-04T13:00:00.25+02:00", "2026-05-04T11:00:00.250Z"],
    ["2026-05-04 11:00z", "2026-05-04T11:00:00.000Z"],
    ["30s", "2026-05-04T11:59:30.000Z"],
    ["10m", "2026-05-04T11:50:00.000Z"],
    ["10m ago", "2026-05-04T11:50:00.000Z"],
    ["1h30m", "2026-05-04T10:30:00.000Z"],
    ["2d", "2026-05-02T12:00:00.000Z"],
    ["1w", "2026-04-27T12:00:00.000Z"],
  ] as const) {
    assert.equal(parseWhen(text, NOW).toISOString(), expected, text);
  }
});

test("a text that could mean two times is refused", () => {
  const texts = ["", "10", "m", "-10m", "10 m", "1.5h", "2026-05-04T11:00:00", "2026-05-04", "yesterday"];
  for (const text of [...texts, "2026-13-04T11:00:00Z", "99999999999999w"]) {
    assert.throws(() => parseWhen(text, NOW), /Give a time/, text);
  }
});

test("a date or time of day that does not exist is refused by name and not read as another time", () => {
  for (const [text, says] of [
    ["2026-02-30T00:00:00Z", /no 30 February 2026/],
    ["2026-02-29T00:00:00Z", /no 29 February 2026/],
    ["1900-02-29T00:00:00Z", /no 29 February 1900/],
    ["2026-04-31T00:00:00+02:00", /no 31 April/],
    ["2026-05-00T00:00:00Z", /no 0 May/],
    ["2026-00-10T00:00:00Z", /no month 00/],
    ["2026-13-10T00:00:00Z", /no month 13/],
    ["2026-05-04T24:00:00Z", /no hour 24/],
    ["2026-05-04T23:60:00Z", /no minute 60/],
    ["2016-12-31T23:59:60Z", /Leap seconds/],
    ["2026-05-04T23:59:61Z", /no second 61/],
    ["2026-05-04T11:00:00+24:00", /no time zone \+24:00/],
    ["2026-05-04T11:00:00-02:60", /no time zone -02:60/],
    ["2026-05-04T11:00:00", /time zone is missing/],
    ["2026-05-04", /time of day is missing/],
  ] as const) {
    assert.throws(() => parseWhen(text, NOW), says, text);
  }
  for (const text of ["2024-02-29T00:00:00Z", "2000-02-29T23:59:59.999999999-23:59"]) parseWhen(text, NOW);
});

test("a timeout has units or is in seconds, and anything else is refused", () => {
  assert.deepEqual(["500ms", "1.5s", "1m30s", "5", "0.25"].map(parseTimeout), [500, 1_500, 90_000, 5_000, 250]);
  for (const text of ["", "0", "-1s", "5x", "1m30", "1,5s", "1.2.3", "25d"]) {
    assert.throws(() => parseTimeout(text), /Give a duration/, text);
  }
});
