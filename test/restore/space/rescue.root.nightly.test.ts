import { sampleOf } from "../../support/seed.js";
import { testRescue } from "./rescue.js";
import { ROWS } from "./rescue-rows.js";

// One row, because each takes half a minute.
for (const row of sampleOf(ROWS, ROWS.length)) testRescue(row);
