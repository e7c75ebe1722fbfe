import { testPlants } from "./planting.js";

testPlants(({ isInProcess }) => isInProcess === true);
