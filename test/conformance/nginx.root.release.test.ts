import { testBehindNginx } from "./behind-nginx.js";
import { withClientsOf } from "./languages.js";

withClientsOf("release", testBehindNginx);
