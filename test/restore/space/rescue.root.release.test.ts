import { testRescue } from "./rescue.js";
import { ROWS } from "./rescue-rows.js";

for (const row of ROWS) testRescue(row);
