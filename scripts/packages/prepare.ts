/** The last step of scripts/prepare.sh: fills lib/ of the server's or the command's package, for npm to pack it. */
import assert from "node:assert/strict";
import path from "node:path";
import { NPM_PACKAGES, ROOT, writeContents } from "./contents.js";

const name = process.argv[2];
assert(name === "server" || name === "cli", "usage: prepare.js server|cli");
writeContents(name, path.join(ROOT, NPM_PACKAGES[name]));
