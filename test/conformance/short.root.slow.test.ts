/** A short run of the clients whose whole suite is in the release tier. */
import { testConformance } from "./conformance.js";
import { withClientsOf } from "./languages.js";

const SAMPLE = 4;

withClientsOf("release", (clients) => testConformance(clients, { sample: SAMPLE }));
