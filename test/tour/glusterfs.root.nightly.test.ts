import { test } from "node:test";
import { BRIEF, whyNoCell } from "./cell.js";
import { testTour } from "./tour.js";

test("the core of the tour on GlusterFS, with two hosts", { skip: whyNoCell("glusterfs"), timeout: 3_600_000 }, (t) =>
  testTour(t, "glusterfs", { ...BRIEF, isCore: true }),
);
