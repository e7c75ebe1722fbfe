/**
 * Follows the README of each client as a new user does: in an empty project, with an empty HOME and so with no cache.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import path from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { VERSION } from "../../services/model/version.js";
import { served } from "../clients/served.js";
import { ALL_REQUIRED, languages } from "../conformance/languages.js";
import { endWithParent } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { builtPackages, ROOT, WEB_ADDRESS } from "./machine.js";

/** Go and Rust compile gRPC from its sources. */
const INSTALL_MS_MAX = 15 * 60_000;
/**
 * Unless an install is timed, it finds what the one before has compiled, and Go what dev.sh has. Each downloads
 * everything.
 */
const IS_TIMED = process.env.SAFEFILE_TEST_INSTALL_TIMES === "1";

interface Client {
  /** The files of its package, as a pattern of bash. */
  readonly packaged: string;
  /** Makes the empty project. */
  readonly project: string;
  /** The files that the README says to save, by the language of their code blocks. */
  readonly files: Readonly<Record<string, string>>;
  /** Unpacks the package, and prints its licence and metadata. */
  readonly metadata: string;
  /** How the metadata names the supported versions. */
  readonly supported: RegExp;
  /** What its first program adds to hello.txt, at the replica that SAFEFILE_ADDRESS names. */
  readonly adds?: string;
}

const CLIENTS: Readonly<Record<string, Client>> = {
  python: {
    packaged: "*.whl",
    project: '"$ROOT/.tools/python/venv/bin/python" -m venv .venv',
    files: { python: "main.py" },
    metadata: "python3 -m zipfile -e *.whl . && cat *.dist-info/{licenses/LICENSE,METADATA}",
    supported: /^Requires-Python: >=3\.\d+$/m,
  },
  java: {
    packaged: "*.{jar,pom}",
    project: "true",
    files: { xml: "pom.xml", java: "Main.java" },
    metadata: "jar -xf *.jar META-INF && cat META-INF/LICENSE *.pom",
    supported: /<maven.compiler.release>\d+</,
    adds: "hello\n",
  },
  go: {
    packaged: "safefile-go-*",
    project: "go mod init hello",
    files: { go: "main.go" },
    metadata: "tar -xzf *.tar.gz && cat */{LICENSE,go.mod,README.md}",
    supported: /^go 1\.\d+/m,
    adds: "hello\n",
  },
  rust: {
    packaged: "*.crate",
    project: "cargo init",
    files: { rust: "src/main.rs" },
    metadata: "tar -xzf *.crate && cat */{LICENSE,Cargo.toml}",
    supported: /^rust-version = "1\.\d+"$/m,
    adds: "hello\n",
  },
};

test("all packages have the version of the server", async () => {
  for (const [file, pattern] of [
    ["package.json", /"version": "(.*)"/],
    ["clients/cli/package.json", /"version": "(.*)"/],
    ["clients/typescript/package.json", /"version": "(.*)"/],
    ["clients/python/pyproject.toml", /^version = "(.*)"/m],
    ["clients/rust/Cargo.toml", /^version = "(.*)"/m],
    ["clients/java/pom.xml", /<version>(.*)</],
    ["clients/go/client.go", /const Version = "(.*)"/],
  ] as const) {
    assert.equal(pattern.exec(await readFile(path.join(ROOT, file), "utf8"))?.[1], VERSION, file);
  }
});

for (const { name, missing, cwd } of languages()) {
  const client = CLIENTS[name];
  if (client === undefined) continue;
  test(`the ${name} client`, { skip: !ALL_REQUIRED && missing, timeout: 3 * INSTALL_MS_MAX }, async (t) => {
    const { cleanup, address, client: observer } = await served(t);
    const [packages, repository] = await Promise.all([tempDir(cleanup), tempDir(cleanup)]);
    const readme = await readFile(path.join(cwd, "README.md"), "utf8");
    await shell(`cp "$BUILT"/${client.packaged} .`, packages, {
      ...process.env,
      BUILT: await builtPackages(cleanup, [name]),
    });
    await commitWorkTree(repository);

    await t.test(
      "has its licence, repository and supported versions, and no link that needs the repository",
      async () => {
        assert.ok((await readdir(packages)).every((file) => file.includes(VERSION)));
        const metadata = await shell(client.metadata, packages);
        assert.ok(metadata.startsWith(await readFile(path.join(ROOT, "LICENSE"), "utf8")));
        assert.ok(metadata.includes(WEB_ADDRESS));
        assert.match(metadata, client.supported);
        assert.doesNotMatch(readme.replace(/^```.*?^```/gms, ""), /\]\((?!https:|#)/);
      },
    );

    const [fromPackage, fromGit, run] = blocksOf(readme, "sh");
    // The same path for both, since compilers tell their results apart by the paths of the sources.
    const home = path.join(await tempDir(cleanup), "home");
    const compiled = await tempDir(cleanup);
    const GOCACHE =
      name === "go" ? (await shell('PATH="$PATH:/usr/local/go/bin" go env GOCACHE', ROOT)).trim() : undefined;
    const caches = IS_TIMED ? {} : { GOCACHE, CARGO_TARGET_DIR: compiled };
    for (const [source, install] of Object.entries({ package: fromPackage, git: fromGit })) {
      await t.test(`installs from ${source} and runs its first program`, { timeout: INSTALL_MS_MAX }, async (t) => {
        await mkdir(home);
        // Go makes its cache read-only.
        t.after(() => shell("chmod -R u+w home && rm -r home", path.dirname(home)));
        const project = path.join(home, "hello");
        const env = {
          ...newUser(home, project),
          ...caches,
          SAFEFILE_ADDRESS: address,
          PACKAGES: packages,
          REPOSITORY: pathToFileURL(repository).href,
        };
        await mkdir(project);
        await shell(client.project, project, env);
        const before = await observer.write("hello.txt", Buffer.from("before"));

        const beginMs = performance.now();
        await shell(install!, project, env);
        for (const [language, file] of Object.entries(client.files)) {
          const blocks = blocksOf(readme, language);
          const code = blocks.find((block) => block.includes("hello.txt")) ?? blocks[0]!;
          await writeFile(path.join(project, file), code.replace("127.0.0.1:7420", address));
        }
        const printed = await shell(run!, project, env);
        const seconds = (performance.now() - beginMs) / 1_000;

        const { bytes, file } = await observer.read("hello.txt");
        const found = [Buffer.from(bytes).toString(), file.revision - before.file!.revision];
        if (client.adds === undefined) {
          assert.match(printed, /first\n$/);
          assert.deepEqual(found, ["first", 3n]);
        } else {
          assert.deepEqual(found, [`before${client.adds}`, 1n]);
          const [program] = blocksOf(readme, name);
          assert.ok(program!.trimEnd().split("\n").length <= 12, "the first program has more than 12 lines");
        }
        const megabytes = Number.parseInt(await shell("du -s --block-size=MB .", home), 10);
        if (IS_TIMED)
          t.diagnostic(`installed: ${name} client, from ${source} | ${seconds.toFixed(1)} s | ${megabytes} MB`);
      });
    }
  });
}

const blocksOf = (page: string, language: string): string[] =>
  [...page.matchAll(/^```(\w+)\n(.*?)^```$/gms)].filter(([, kind]) => kind === language).map(([, , code]) => code!);

/** Makes a repository of the files as they are now, so that the test sees changes that are not committed yet. */
function commitWorkTree(repository: string): Promise<string> {
  const git = 'git --git-dir=. --work-tree="$ROOT" -c user.name=test -c user.email=test@example.com';
  return shell(`git init -q --bare && ${git} add -A && ${git} commit -q --no-gpg-sign -m snapshot`, repository);
}

/** The environment of a user who has the toolchains, but no cache and none of this repository's tools. */
function newUser(home: string, project: string): NodeJS.ProcessEnv {
  const caches = /^(XDG_|GO(PATH|CACHE|MODCACHE)$|CARGO_(HOME|TARGET_DIR)$|PIP_(CACHE_DIR|FIND_LINKS)$|PYTHONPATH$)/;
  const tools = (process.env.PATH ?? "").split(":").filter((folder) => !folder.includes("node_modules"));
  return {
    RUSTUP_HOME: path.join(homedir(), ".rustup"),
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !caches.test(name))),
    HOME: home,
    PATH: [`${project}/.venv/bin`, ...tools, "/usr/local/go/bin", `${homedir()}/.cargo/bin`].join(":"),
    // Java takes the home directory from the user database.
    MAVEN_OPTS: `-Duser.home=${home} -XX:TieredStopAtLevel=1`,
    // Debug information and optimisation would only make the builds longer.
    CARGO_PROFILE_DEV_DEBUG: "false",
    CARGO_INCREMENTAL: "0",
    // As in clients/go/dev.sh.
    GOFLAGS: "-trimpath '-gcflags=all=-dwarf=false -N -l'",
  };
}

/**
 * Runs lines of bash and returns their output. Compilers yield to the replicas of other tests, whose leases run out.
 */
async function shell(lines: string, cwd: string, env = process.env): Promise<string> {
  const running = promisify(execFile)("nice", ["-n", "5", "bash", "-euc", lines], { cwd, env: { ...env, ROOT } });
  endWithParent(running.child);
  // Maven reports its errors on stdout.
  return (await running.catch((error) => assert.fail(`${error.message}\n${error.stdout}`))).stdout;
}
