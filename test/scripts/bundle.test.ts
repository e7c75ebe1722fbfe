import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import test from "node:test";
import { PRELOADED } from "../../scripts/bundle/replica.js";
import { ROOT } from "../../scripts/packages/contents.js";

const read = (file: string): string => readFileSync(path.join(ROOT, file), "utf8");

test("what a test preloads into a replica imports only modules that the bundle shares", () => {
  const preloads = globSync("{test,bench}/**/*.ts", { cwd: ROOT }).flatMap((file) =>
    [...read(file).matchAll(/--import \$\{new URL\("([^"]+)"/g)].map(([, name]) =>
      path.join("dist", file, "..", name!),
    ),
  );
  const imported = preloads.flatMap((file) => read(file).match(/(?<=from "[./]+services\/)[^"]+/g) ?? []);
  assert.ok(imported.length > 0);
  for (const module of imported) assert.ok(PRELOADED.includes(module), `the bundle has its own instance of ${module}`);
  const bundle = globSync("dist/bundle/*.js", { cwd: ROOT }).map(read).join("\n");
  for (const module of PRELOADED) assert.ok(bundle.includes(`../services/${module}"`), `it does not import ${module}`);
});

test("a replica loads Cedar only with policies", () => {
  const statically = (file: string): string[] =>
    (read(file).match(/(?<=^(?:import|\}) (?:.*from )?")[^"]+/gm) ?? []).flatMap((name) =>
      name.startsWith("./chunk-") ? statically(path.join("dist/bundle", name)) : name,
    );
  const packages = new Set(statically("dist/bundle/main.js").filter((name) => !/^(node:|\.)/.test(name)));
  for (const name of packages) assert.doesNotMatch(name, /cedar|@opentelemetry/);
  assert.ok(packages.has("ioredis"));
});
