import { test } from "node:test";
import { whyNoCell } from "./cell.js";
import { testTour } from "./tour.js";

for (const cell of ["ext4-history", "glusterfs-history"] as const)
  test(`the tour with a history root: ${cell}`, { skip: whyNoCell(cell), timeout: 1_800_000 }, (t) =>
    testTour(t, cell),
  );
