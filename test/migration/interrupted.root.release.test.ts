import { testInterruptions } from "./interrupted.js";

testInterruptions(
  ["1", "2", "1-half-upgraded", "1-upgraded", "3", "3-history-root", "release-0.7.0", "release-0.8.0"],
  1,
);
