/** A short run of the clients whose whole suite is in the release tier. */
import { sampleOf } from "../support/seed.js";
import { readCases } from "./case.js";
import { testConformance } from "./conformance.js";
import { withClientsOf } from "./languages.js";

const SAMPLE = 4;

// The TypeScript client passes all cases on the lowest Node, and nearly every other test uses it on Node 24.
withClientsOf("release", (clients) => testConformance(clients, { only: sampleOf(readCases(), SAMPLE) }), "typescript");
