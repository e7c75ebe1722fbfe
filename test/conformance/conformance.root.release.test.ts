import { testConformance } from "./conformance.js";
import { withClientsOf } from "./languages.js";

withClientsOf("release", testConformance);
