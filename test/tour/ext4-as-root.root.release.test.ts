import { test } from "node:test";
import { whyNoCell } from "./cell.js";
import { testTour } from "./tour.js";

test(
  "the tour on ext4, with two replicas that run as root",
  { skip: whyNoCell("ext4-as-root"), timeout: 900_000 },
  (t) => testTour(t, "ext4-as-root"),
);
