import { withClientsOf } from "./languages.js";
import { testSecure } from "./secure.js";

withClientsOf("slow", testSecure);
