/**
 * The last step of scripts/prepare.sh: fills lib/ and share/ of the server's or the command's package, for npm to pack
 * it.
 */
import assert from "node:assert/strict";
import path from "node:path";
import { writeManPages } from "../docs/man.js";
import { NPM_PACKAGES, ROOT, writeContents } from "./contents.js";

const name = process.argv[2];
assert(name === "server" || name === "cli", "usage: prepare.js server|cli");
const into = path.join(ROOT, NPM_PACKAGES[name]);
writeContents(name, into);
await writeManPages(into, name === "server");
