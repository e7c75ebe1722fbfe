/** The same tests as root, who can give files to other users and must keep those owners. */
import { runReplicasAsRoot } from "../support/replica.js";

runReplicasAsRoot();
await import("./cli-token.test.js");
