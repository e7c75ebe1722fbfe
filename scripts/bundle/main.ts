/** `main.js [command] [replica]` bundles the compiled programs; without an argument, both. */
import { bundleCommand } from "./command.js";
import { bundleReplica } from "./replica.js";

const names = process.argv.slice(2);
const wants = (name: string): boolean => names.length === 0 || names.includes(name);
await Promise.all([wants("command") && bundleCommand(), wants("replica") && bundleReplica()]);
