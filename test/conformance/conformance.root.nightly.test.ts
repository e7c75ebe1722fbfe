import { testConformance } from "./conformance.js";
import { withClientsOf } from "./languages.js";

/** The release tier has the full crowd. */
const CROWD_TASKS = 140;

withClientsOf("nightly", (clients) => testConformance(clients, { crowdTasks: CROWD_TASKS }));
