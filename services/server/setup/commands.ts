/**
 * The commands that create and change a set-up, the directory with the settings, certificates and systemd units for
 * production. Each returns the lines to print.
 */
export { addReplica } from "./add-replica.js";
export { init } from "./init.js";
export { renew } from "./renew.js";
