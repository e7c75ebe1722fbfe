import { test } from "node:test";
import { testTour } from "./tour.js";

test("the tour on ext4, with a history root", { timeout: 1_800_000 }, (t) => testTour(t, "ext4-history"));
