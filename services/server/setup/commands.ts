/** The commands that write and change a set-up. Each returns the lines to print. */
export { addReplica } from "./add-replica.js";
export { init } from "./init.js";
export { renew } from "./renew.js";
