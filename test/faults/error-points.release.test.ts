import { testErrorPoints } from "./error-points.js";

testErrorPoints("release");
