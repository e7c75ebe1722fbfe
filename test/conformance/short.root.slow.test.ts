/** A short run of the clients whose whole suite is in the release tier. */
import { testConformance } from "./conformance.js";
import { withClientsOf } from "./languages.js";

const SAMPLE = 4;

// The TypeScript client passes all cases on the lowest Node, and nearly every other test uses it on Node 24.
withClientsOf("release", (clients) => testConformance(clients, { sample: SAMPLE }), "typescript");
