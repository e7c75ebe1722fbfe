import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parse, parseAllDocuments } from "yaml";
import { ROOT } from "../../scripts/test/files.js";
import { loadConfig } from "../../services/config/config.js";

const read = (file: string): string => readFileSync(`${ROOT}/${file}`, "utf8");
const manifestsIn = (text: string) => parseAllDocuments(text).map((document) => document.toJS());

test("each manifest of the manual selects the pods that we ship", () => {
  const { labels } = manifestsIn(read("deploy/kubernetes/replicas.yaml"))[0].spec.template.metadata;
  const manifests = globSync("docs/**/*.md", { cwd: ROOT })
    .flatMap((page) => read(page).match(/(?<=```yaml\n)apiVersion:[^`]*/g) ?? [])
    .flatMap(manifestsIn);
  assert(manifests.length > 0);
  for (const { kind, spec } of manifests) {
    const selector = spec.selector ?? spec.workloadSelector ?? spec.podSelector;
    assert.deepEqual(selector.matchLabels ?? selector.labels ?? selector, labels, kind);
  }
});

test("with the manual's variables for a mesh, the shipped pods serve only their sidecar, and without TLS", () => {
  const [{ env }] = manifestsIn(read("deploy/kubernetes/replicas.yaml"))[0].spec.template.spec.containers;
  const [changes = ""] = read("docs/reference/identities.md").match(/(?<=```yaml\n)- \{ name: SAFEFILE_[^`]*/) ?? [];
  const variables: { name: string; value: string }[] = [...env, ...parse(changes)];
  const config = loadConfig(Object.fromEntries(variables.map(({ name, value }) => [name, value])));
  assert.deepEqual([config.front, config.tlsCertFile], ["xfcc", undefined]);
  assert.deepEqual([config.listen].flat(), ["127.0.0.1:7420"]);
});

test("the steps of an upgrade set the Service back themselves, since `kubectl apply` leaves what a manifest omits", () => {
  const patches = read("docs/reference/upgrades.md").matchAll(/^kubectl patch .*"publishNotReadyAddresses":(\w+)/gm);
  assert.deepEqual(
    Array.from(patches, ([, value]) => value),
    ["true", "false"],
  );
});
