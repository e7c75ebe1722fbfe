import { keepsRoot } from "../../scripts/test/tiers.js";
import { testPlants } from "./planting.js";

testPlants(({ file, isInProcess }) => !isInProcess && !keepsRoot(file));
