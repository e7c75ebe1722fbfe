import { withClientsOf } from "./languages.js";
import { testSecure } from "./secure.js";

withClientsOf("nightly", testSecure);
