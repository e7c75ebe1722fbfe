import assert from "node:assert/strict";
import { globSync, readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import test from "node:test";
import { librariesIn } from "../../scripts/bundle/licenses.js";
import { whyNoGo } from "../../scripts/packages/mount.js";
import { VERSION } from "../../services/model/version.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import {
  buildPackages,
  builtPackages,
  everyPackage,
  freshClone,
  outside,
  ROOT,
  run,
  SLOW,
  shell,
  WEB_ADDRESS,
} from "./machine.js";
import { validators, whyNoValidators } from "./validators.js";

const read = (...parts: string[]): string => readFileSync(path.join(...parts), "utf8");
const filesIn = (tarball: string): Promise<string> => shell('tar -tf "$1" | grep -v /$ | sort', {}, tarball);

test("make packages", SLOW, async (t) => {
  const cleanup = Cleanup.of(t);
  const names = everyPackage();
  const packages = await builtPackages(cleanup, names);
  const clone = { cwd: await freshClone(cleanup), env: outside() };
  const unpack = async (file: string, top: string): Promise<string> => {
    const cwd = await tempVolume(cleanup);
    await run(["tar", "-xf", path.join(packages, file)], { cwd });
    return path.join(cwd, top);
  };

  for (const [name, directory] of Object.entries({ client: "clients/typescript", cli: "clients/cli", server: "." })) {
    const file = `safefile-${name}-${VERSION}.tgz`;
    await t.test(`npm pack builds the same files for the ${name} from an unbuilt tree`, SLOW, async () => {
      await shell(`umask 077; cd ${directory}; npm pack --pack-destination "$1"`, clone, clone.cwd);
      assert.equal(await filesIn(path.join(clone.cwd, file)), await filesIn(path.join(packages, file)));
    });

    await t.test(`the ${name} has its metadata, declares what it imports, and holds nothing else`, SLOW, async () => {
      const cwd = await unpack(file, "package");
      const { dependencies, peerDependencies, repository, engines } = JSON.parse(read(cwd, "package.json"));
      assert.equal(read(cwd, "LICENSE"), read(ROOT, "LICENSE"));
      assert.equal(repository.url, `git+${WEB_ADDRESS}.git`);
      assert.match(engines.node, /^>=/);
      assert.doesNotMatch(read(cwd, "README.md"), /\]\((?!https:|#)/);
      assert.doesNotMatch(await filesIn(path.join(packages, file)), /\.test\.|\.map$|tsbuildinfo|(?<!\.d)\.ts$/m);
      const pinned = JSON.parse(read(ROOT, "package.json")).dependencies;
      for (const [each, version] of Object.entries(dependencies)) assert.equal(version, pinned[each], each);
      const imports = /(?:^(?:import|export) .*from |\bimport\()"(?!node:)((?:@[\w-]+\/)?[\w-]+)/gm;
      for (const module of globSync("**/*.js", { cwd }))
        for (const [, each] of read(cwd, module).matchAll(imports))
          assert.ok(each! in { ...dependencies, ...peerDependencies }, `${module} imports ${each}`);
    });
  }

  await t.test("gives the same bytes in another directory, time zone and umask, with stale output", SLOW, async () => {
    await shell(
      `umask 077; touch dist/services/deleted.js
      TZ=Pacific/Auckland make packages ONLY="${names.join(" ")}" REPOSITORY=${WEB_ADDRESS}`,
      clone,
    );
    assert.equal(read(clone.cwd, "dist/packages/SHA256SUMS"), read(packages, "SHA256SUMS"));
    const checked = await shell("sha256sum --check --strict SHA256SUMS", { cwd: packages });
    assert.equal(checked.trim().split("\n").length, readdirSync(packages).length - 1);
  });

  await t.test("a tree that does not compile is not packed", SLOW, async () => {
    const script = "cd clients/typescript; echo 'export const x: number = true;' >src/broken.ts; npm pack";
    await assert.rejects(shell(script, clone), /error TS2322/);
  });

  await t.test("the bill of materials has every package, and exactly what is in the archive", SLOW, async () => {
    const graph: { ref: string; dependsOn: string[] }[] = JSON.parse(read(packages, "sbom.cdx.json")).dependencies;
    const listed = (file: string) => graph.find(({ ref }) => ref === file)?.dependsOn ?? [];
    for (const file of globSync("safefile*", { cwd: packages })) assert.match(listed(file).join(), /grpc|tonic/, file);
    const archive = `safefile-${VERSION}-linux-${process.arch}.tar.gz`;
    const cwd = await unpack(archive, `safefile-${VERSION}`);
    const inside = globSync("**/node_modules/{*,@*/*}/package.json", { cwd })
      .map((file) => JSON.parse(read(cwd, file)))
      .concat(
        ["console", "bundle", "cli/bundle"].flatMap((bundle) => librariesIn(read(cwd, "lib", bundle, "licenses.txt"))),
      )
      .map(({ name, version }) => `pkg:npm/${name}@${version.replace(/^v/, "")}`);
    const ofMount = whyNoGo() ? [] : [...read(cwd, "lib/mount/licenses.txt").matchAll(/^== (\S+) (\S+)$/gm)];
    inside.push(...ofMount.map(([, name, version]) => `pkg:golang/${name}@${version}`));
    assert.deepEqual(new Set(listed(archive).map(decodeURIComponent)), new Set(inside));
  });

  await t.test("the command of the archive starts its mount", { ...SLOW, skip: whyNoGo() }, async () => {
    const cwd = await unpack(`safefile-${VERSION}-linux-${process.arch}.tar.gz`, "safefile");
    assert.equal(await shell("bin/safefile-mount --version", { cwd }), `${VERSION}\n`);
    assert.match(read(cwd, "lib/mount/licenses.txt"), /^== github\.com\/hanwen\/go-fuse\S+ v\S+\n\n.*BSD/m);
    await assert.rejects(shell("bin/safefile mount lib", { cwd }), /safefile-mount: lib is not empty/);
  });

  await t.test("the bill of materials is valid CycloneDX", { ...SLOW, skip: whyNoValidators() }, async () => {
    const program = `from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
print(JsonStrictValidator(SchemaVersion.V1_6).validate_str(open("sbom.cdx.json").read()))`;
    assert.equal(await run([`${await validators()}/python`, "-c", program], { cwd: packages }), "None\n");
  });

  await t.test("refuses an unknown name, and a repository with a password", SLOW, async () => {
    await assert.rejects(buildPackages(cleanup, ["sever"]), /no package "sever"/);
    await assert.rejects(buildPackages(cleanup, ["cli"], "https://a:b@git.example/c"), /without user and password/);
  });
});
