import { test } from "node:test";
import { testTour } from "./tour.js";

test("the tour on ext4, with two replicas", { timeout: 900_000 }, (t) => testTour(t, "ext4-two"));
