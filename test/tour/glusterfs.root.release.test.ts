import { test } from "node:test";
import { whyNoCell } from "./cell.js";
import { testTour } from "./tour.js";

test("the full tour on GlusterFS, with two hosts", { skip: whyNoCell("glusterfs"), timeout: 1_800_000 }, (t) =>
  testTour(t, "glusterfs"),
);
