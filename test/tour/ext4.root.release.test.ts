import { test } from "node:test";
import { testTour } from "./tour.js";

test("the full tour on ext4, with one replica", { timeout: 900_000 }, (t) => testTour(t, "ext4"));
