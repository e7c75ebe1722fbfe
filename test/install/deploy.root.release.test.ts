/** Checks the deployment files against the published schemas. container.root.release.test.ts starts them. */
import assert from "node:assert/strict";
import test from "node:test";
import { loadConfig } from "../../services/config/config.js";
import { VERSION } from "../../services/model/version.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { manifests } from "./deployments.js";
import { ROOT, SLOW, shell } from "./machine.js";
import { validators, whyNoValidators } from "./validators.js";

for (const [name, validate, field] of [
  ["compose", "check-jsonschema --builtin-schema vendor.compose-spec", "read_only"],
  ["kubernetes", "kubernetes-validate --strict", "readOnlyRootFilesystem"],
])
  test(`the files for ${name} are valid, and not with a misspelled field`, {
    ...SLOW,
    skip: whyNoValidators(),
  }, async (t) => {
    const place = { cwd: await tempVolume(Cleanup.of(t)) };
    const bin = await validators();
    await shell(`cp "$1"/deploy/${name}/*.yaml .; rm -f kustomization.yaml`, place, ROOT);
    // kubernetes-validate only warns of a kind that it does not know.
    assert.doesNotMatch(await shell(`"$1"/${validate} *.yaml 2>&1`, place, bin), /WARN/);
    await assert.rejects(
      shell(`sed -i s/${field}/misspelled/ *.yaml; "$1"/${validate} *.yaml`, place, bin),
      /misspelled/,
    );
  });

test("each workload is selected by its Service, its disruption budget and its network policy", () => {
  const all = manifests();
  const workloads = all.filter(({ spec }) => spec.template);
  assert.equal(workloads.length, 2);
  for (const { metadata, spec } of workloads) {
    const its = (kind: string) => all.find((each) => each.kind === kind && each.metadata.name === metadata.name).spec;
    const { labels } = spec.template.metadata;
    assert.deepEqual(its("Service").selector, labels);
    assert.deepEqual(its("PodDisruptionBudget").selector.matchLabels, labels);
    assert.deepEqual(its("NetworkPolicy").podSelector.matchLabels, labels);
    const [{ name, containerPort }] = spec.template.spec.containers[0].ports;
    assert.equal(its("Service").ports[0].targetPort, name);
    assert.deepEqual(its("NetworkPolicy").ingress[0].ports, [{ port: containerPort }]);
  }
});

test("clients get a headless Service, and the certificate fits each Service of the replicas", async (t) => {
  const place = { cwd: await tempVolume(Cleanup.of(t)) };
  await shell('"$1" secrets safefile.files.svc', place, `${ROOT}/deploy/make-secrets.sh`);
  const services = manifests().filter(({ kind, spec }) => kind === "Service" && spec.ports[0].port === 7420);
  assert(services.some(({ spec }) => spec.clusterIP === "None"));
  for (const name of services.flatMap(({ metadata }) => [metadata.name, `${metadata.name}.files.svc`]))
    await shell('openssl verify -CAfile secrets/ca.pem -verify_hostname "$1" secrets/server.pem', place, name);
});

test("the pods' metrics can be scraped, and their parsers fit into the memory limit", () => {
  const its = (kind: string) =>
    manifests().find((each) => each.kind === kind && each.metadata.name === "safefile").spec;
  const [{ env, ports, resources }] = its("Deployment").template.spec.containers;
  const set = Object.fromEntries(env.map(({ name, value }: Record<string, string>) => [name, value]));
  const { containerPort } = ports.find(({ name }: { name: string }) => name === "metrics");
  assert.deepEqual(its("NetworkPolicy").ingress[1].ports, [{ port: containerPort }]);
  const { metricsListen, parsersMax, parserHeapBytesMax } = loadConfig({ ...set, SAFEFILE_VOLUME_ROOT: "/data" });
  assert.equal(metricsListen, `0.0.0.0:${containerPort}`);
  assert(parsersMax * parserHeapBytesMax <= (Number.parseInt(resources.limits.memory, 10) * 2 ** 30) / 2);
});

test("all files name the image of this version", async () => {
  const tags = await shell("grep -rhoE 'localhost/safefile:[0-9.]+' Containerfile deploy docs | sort -u");
  assert.equal(tags, `localhost/safefile:${VERSION}\n`);
});

test("make-secrets.sh keeps other users out, and replaces no credentials", async (t) => {
  const place = { cwd: await tempVolume(Cleanup.of(t)) };
  const make = (...args: string[]) => shell('"$@"', place, `${ROOT}/deploy/make-secrets.sh`, ...args);
  await assert.rejects(make("s", "a,b"), /a,b is no DNS name/);
  await make("s", "safefile.files.svc");
  await assert.rejects(make("s"), /s exists/);
  assert.equal(await shell("stat -c %a s s/ca.key s/admin.token", place), "700\n600\n600\n");
  await shell("openssl verify -CAfile s/ca.pem -verify_hostname safefile.files.svc s/server.pem", place);
});
