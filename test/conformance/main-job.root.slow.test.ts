/** The main job through each of the five libraries: write, read, upload, download, change a tree, and restore. */
import assert from "node:assert/strict";
import { readCases } from "./case.js";
import { testConformance } from "./conformance.js";
import { languages } from "./languages.js";

const MAIN_JOB = [
  "create",
  "overwrite",
  "read-whole",
  "append",
  "attributes",
  "move",
  "remove",
  "transaction",
  "rollback",
  "upload-file",
  "upload-private-file",
  "download-large",
  "change-tree",
];

const only = readCases().filter(({ name }) => MAIN_JOB.includes(name));
assert.equal(only.length, MAIN_JOB.length);

// Nearly every other test uses the TypeScript client on Node 24.
const clients = languages().filter(({ name }) => name !== "typescript" && name !== "python-aio");
testConformance(clients, { only, checked: ["python"] });
