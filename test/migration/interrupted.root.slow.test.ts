import { testInterruptions } from "./interrupted.js";

testInterruptions(["2"], 29);
testInterruptions(["3"], 7);
