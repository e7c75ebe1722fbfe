import assert from "node:assert/strict";
import test from "node:test";
import { durationOf, durationText } from "#services/model/when.js";
import { parseEnd, parseKeepWithin, parseLifetime, parseTimeout, parseWhen } from "./when.js";

// Two hours ahead of UTC in summer, and one in winter.
process.env.TZ = "Europe/Berlin";
const NOW = new Date("2026-05-04T12:00:00Z");

test("a time is a date, a time of day or both, or how long ago; without a zone it is local", () => {
  for (const [text, expected] of [
    ["2026-05-04T11:00:00Z", "2026-05-04T11:00:00.000Z"],
    ["2026-05-04T13:00:00.25+02:00", "2026-05-04T11:00:00.250Z"],
    ["2026-05-04 11:00z", "2026-05-04T11:00:00.000Z"],
    ["2026-05-04T06:00:00-0500", "2026-05-04T11:00:00.000Z"],
    ["2026-05-04 16:30:00.123456789 +0530", "2026-05-04T11:00:00.123Z"],
    ["2026-05-04 11:00:00 UTC", "2026-05-04T11:00:00.000Z"],
    ["2026-05-04T11:00:00", "2026-05-04T09:00:00.000Z"],
    ["2026-01-04 11:00", "2026-01-04T10:00:00.000Z"],
    ["2026-05-04", "2026-05-03T22:00:00.000Z"],
    ["10:30", "2026-05-04T08:30:00.000Z"],
    ["9:05:07", "2026-05-04T07:05:07.000Z"],
    ["14:01", "2026-05-03T12:01:00.000Z"],
    ["13:00Z", "2026-05-03T13:00:00.000Z"],
    ["now", "2026-05-04T12:00:00.000Z"],
    ["yesterday", "2026-05-03T12:00:00.000Z"],
    ["Yesterday 10:30", "2026-05-03T08:30:00.000Z"],
    ["today", "2026-05-03T22:00:00.000Z"],
    ["30s", "2026-05-04T11:59:30.000Z"],
    ["10m", "2026-05-04T11:50:00.000Z"],
    ["10min ago", "2026-05-04T11:50:00.000Z"],
    ["1h30m", "2026-05-04T10:30:00.000Z"],
    ["1.5 hours ago", "2026-05-04T10:30:00.000Z"],
    ["2d", "2026-05-02T12:00:00.000Z"],
    ["1w", "2026-04-27T12:00:00.000Z"],
    ["1y", "2025-05-04T12:00:00.000Z"],
  ] as const) {
    assert.equal(parseWhen(text, NOW).toISOString(), expected, text);
  }
});

test("a text that could mean two times is refused", () => {
  const texts = [
    "",
    "10",
    "m",
    "-10m",
    "6M",
    "1 month",
    "10:3",
    "10:30pm",
    "4.5.2026",
    "2026-05-04Z",
    "yesterday10:30",
  ];
  for (const text of [...texts, "2026-05-04T", "2026-05-04 11:00 CET", "99999999999999w"]) {
    assert.throws(() => parseWhen(text, NOW), /Give a time/, text);
  }
  assert.throws(() => parseWhen("2025-10-26 02:30", NOW), /shows that time twice/);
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
    ["2026-03-29 02:30", /skips that time/],
  ] as const) {
    assert.throws(() => parseWhen(text, NOW), says, text);
  }
  for (const text of ["2024-02-29T00:00:00Z", "2000-02-29T23:59:59.999999999-23:59"]) parseWhen(text, NOW);
});

test("an end lies ahead", () => {
  assert.equal(parseEnd("10:30", NOW).toISOString(), "2026-05-05T08:30:00.000Z");
  assert.deepEqual([parseLifetime("36h", NOW), parseLifetime("15:00", NOW)], [129_600, 3_600]);
  for (const text of ["yesterday", "0s", "2h ago"]) assert.throws(() => parseEnd(text, NOW), /in the future/, text);
});

test("a timeout has units or is in seconds, and anything else is refused", () => {
  assert.deepEqual(["500ms", "1.5s", "1m30s", "5", "0.25"].map(parseTimeout), [500, 1_500, 90_000, 5_000, 250]);
  for (const text of ["", "0", "-1s", "5x", "1m30", "1,5s", "1.2.3", "25d"]) {
    assert.throws(() => parseTimeout(text), /Give a duration/, text);
  }
});

test("what keeps history takes every printed duration, and no m that could be months", () => {
  for (const ms of [1_000, 90_000, 600_000, 5_400_000, 7 * 86_400_000, 365 * 86_400_000]) {
    assert.deepEqual([durationOf(durationText(ms)), parseKeepWithin(durationText(ms))], [ms, ms / 1_000]);
  }
  assert.equal(parseKeepWithin("1h30m"), 5_400);
  for (const text of ["6m", "1y6m", "6m3h", "6M", "6 m"])
    for (const parse of [parseKeepWithin, parseLifetime]) assert.throws(() => parse(text, NOW), /or months/, text);
});
