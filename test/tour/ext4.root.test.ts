import { test } from "node:test";
import { BRIEF } from "./cell.js";
import { testTour } from "./tour.js";

test("the tour on ext4, with one replica", { timeout: 900_000 }, (t) => testTour(t, "ext4", BRIEF));
