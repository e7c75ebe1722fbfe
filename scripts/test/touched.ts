/** Which tests a change can touch. The folders of `test/` mirror those of `services/`; the table has the exceptions. */
import path from "node:path";
import type { TestFile } from "./files.js";
import { modulesOf } from "./imports.js";
import { tierOf } from "./tiers.js";

const COMMIT = ["storage", "crash", "faults", "sim", "linear", "regress", "outside", "appends", "write", "formats"];
const ALL = [""];

/**
 * For the beginning of a changed file's path, the beginnings of the paths below `test/` that it can touch, beside the
 * folder of its own name. Each row that fits counts.
 */
export const TOUCHES: Readonly<Record<string, readonly string[]>> = {
  "services/access/": ["system/polic", "tenants", "monitoring/audit", "past/rights", "restore/rights", "trees/rights"],
  "services/admission/": ["access", "memory", "tenants", "system/crowd"],
  "services/api/": ["system", "clients", "conformance", "sync"],
  "services/api/web/": ["console"],
  "services/capture/": ["past", "faults/capture", "network/capture", "restore/space"],
  "services/errors/": ["system", "clients"],
  "services/history/": ["integrity", "mirror", "past", "restore", "trees", "sim", "formats", "migration", "tenants"],
  "services/index/": ["redis", "read", "sim", "crash"],
  "services/integrity/": ["history/damage", "system/damage"],
  "services/jobs/": ["restore", "capture", "trees/jobs"],
  "services/locks/": ["system/lock", "system/deadlock", "crash", "redis", "sim"],
  "services/main.ts": ["dev", "config", "system/drain", "storage/recovery"],
  "services/migration/": ["formats"],
  "services/model/": ALL,
  "services/monitoring/": ["system/trace", "system/incidents"],
  "services/past/": ["restore", "mount"],
  "services/read/": ["system", "past", "linear"],
  "services/redis/": ["index", "locks"],
  "services/replica/": ALL,
  "services/restore/": [
    "attributes",
    "jobs",
    "system/restore",
    "clients/undo",
    "capture/alarms",
    "faults/large-restore",
  ],
  "services/scheduler/": ["history", "sim/meetings"],
  "services/server/": ["dev", "config", "install", "system/drain"],
  "services/storage/": [...COMMIT, "history", "trees", "network"],
  "services/trees/": [
    "attributes",
    "restore",
    "sync",
    "system/trees",
    "faults/large-",
    "faults/tree-",
    "network/large-",
  ],
  "services/volume/": ALL,
  "services/write/": [...COMMIT, "system", "attributes", "restore", "trees"],
  "proto/": ["api", "clients", "conformance", "system"],
  "clients/": ["conformance", "dev"],
  "clients/cli/": ["clients", "sync", "attributes", "system/cli", "install/manual"],
  "clients/typescript/": ["clients", "sync", "attributes", "system/upload", "read/query"],
  "clients/go/cmd/": ["mount"],
  "console/": ["console"],
  "docs/": ["install/manual", "dev/programs"],
  "README.md": ["install/manual", "dev/programs"],
  "deploy/": ["monitoring", "config/setup"],
  "scripts/": ["scripts"],
  ".github/": ["scripts"],
  Makefile: ["scripts"],
  "package-lock.json": ALL,
};

/** The beginnings of the paths of the test files that a changed file can touch. */
function beginningsFor(changed: string): string[] {
  const listed = Object.entries(TOUCHES).flatMap(([from, into]) => (changed.startsWith(from) ? into : []));
  const mirrored = /^services\/([^/]+\/)/.exec(changed)?.slice(1) ?? [];
  const beginnings = [...listed, ...mirrored].map((each) => `test/${each}`);
  // Tests that lie beside the sources, and tests that read a fixture without importing it.
  if (changed.startsWith("clients/")) beginnings.push(`${changed.split("/", 2).join("/")}/`);
  if (/^test\/[^/]+\//.test(changed) && path.extname(changed) !== ".ts")
    beginnings.push(`${changed.split("/", 2).join("/")}/`);
  return beginnings;
}

/** The whole fast tier, and the files of the slow and the nightly tier that the table or their imports select. */
export function touchedBy(changed: readonly string[], files: readonly TestFile[]): TestFile[] {
  const beginnings = [...new Set(changed.flatMap(beginningsFor))];
  const isTouched = (source: string): boolean =>
    beginnings.some((each) => source.startsWith(each)) || [...modulesOf(source)].some((each) => changed.includes(each));
  return files.filter(({ source }) => tierOf(source) === "fast" || (tierOf(source) !== "release" && isTouched(source)));
}
