import { testInterruptions } from "./interrupted.js";

testInterruptions(["release-0.8.0"], 3);
