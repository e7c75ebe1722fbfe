/** Thirty versions of an npm package, unpacked over each other, and saved after each by Safefile, restic and borg. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { bytesIn, type Job, run, timed, usageOf } from "../contenders/job.js";
import { startSafefile } from "../contenders/safefile.js";
import { peer } from "../peers.js";
import type { Figure, Measure } from "./figure.js";

const PACKAGE = "webpack";
const VERSIONS =
  `5.99.0 5.99.1 5.99.2 5.99.3 5.99.4 5.99.5 5.99.6 5.99.7 5.99.8 5.99.9 5.100.0 5.100.1 5.100.2 5.101.0 5.101.1
  5.101.2 5.101.3 5.102.0 5.102.1 5.103.0 5.104.0 5.104.1 5.105.0 5.105.1 5.105.2 5.105.3 5.105.4 5.106.0 5.106.1 5.106.2`.split(
    /\s+/,
  );
/** Compaction runs once, at the end, where it is timed. */
const SETTINGS = { SAFEFILE_COMPACT_MS: "86400000" };

const inRepository = (name: string): string => fileURLToPath(new URL(`../../../${name}`, import.meta.url));
const mb = (bytes: number): string => `${(bytes / 1e6).toFixed(2)} MB`;

interface Saver {
  readonly name: string;
  readonly repository: string;
  save(version: string): Job;
  seconds: number;
  processorSeconds: number;
}

function tarballs(): string[] {
  const cwd = inRepository(".tools/versions");
  mkdirSync(cwd, { recursive: true });
  const fileOf = (version: string): string => path.join(cwd, `${PACKAGE}-${version}.tgz`);
  const missing = VERSIONS.filter((version) => !existsSync(fileOf(version))).map((version) => `${PACKAGE}@${version}`);
  if (missing.length > 0) execFileSync("npm", ["pack", "--silent", "--ignore-scripts", ...missing], { cwd });
  return VERSIONS.map(fileOf);
}

/** Undefined for a program that is not installed. */
async function other(
  directory: string,
  binary: string,
  words: { version: string; init: string[]; save(version: string): string[] },
): Promise<Saver | undefined> {
  const said = spawnSync(binary, [words.version], { encoding: "utf8" });
  if (said.status !== 0) return undefined;
  const repository = path.join(directory, path.basename(binary));
  const cache = `${repository}.cache`;
  const env = {
    RESTIC_REPOSITORY: repository,
    RESTIC_PASSWORD: "safefile",
    RESTIC_CACHE_DIR: cache,
    BORG_REPO: repository,
    BORG_BASE_DIR: cache,
  };
  await run({ command: [binary, "init", ...words.init], env });
  const save = (version: string): Job => ({ command: [binary, ...words.save(version), "."], env });
  return { name: said.stdout.split(/\s+/, 2).join(" "), repository, save, seconds: 0, processorSeconds: 0 };
}

export const versions: Measure = async (cleanup, directory) => {
  const { clients, replicas, volume } = await startSafefile({ cleanup, directory }, 1, SETTINGS);
  const client = clients[0]!;
  const replica = replicas[0]!;
  const startSeconds = (await usageOf(replica.pid))!.processorSeconds;
  const put: Job = {
    command: [
      process.execPath,
      inRepository("clients/cli/bundle/safefile.cjs"),
      "put",
      "-r",
      "--if-changed",
      ".",
      "tree",
    ],
    env: { SAFEFILE_ADDRESS: replica.address },
  };
  const control = path.join(volume, ".safefile");
  const own: Saver = { name: "Safefile", repository: control, save: () => put, seconds: 0, processorSeconds: 0 };
  const restic = await other(directory, await peer("restic").catch(() => "restic"), {
    version: "version",
    init: [],
    save: () => ["backup"],
  });
  const borg = await other(directory, "borg", {
    version: "--version",
    init: ["--encryption=none"],
    save: (version) => ["create", "--compression=zstd,3", `::${version}`],
  });
  const savers = [own, restic, borg].filter((saver) => saver !== undefined);

  const tree = path.join(directory, "tree");
  mkdirSync(tree);
  let treesBytes = 0;
  const first = new Map<string, Buffer>();
  for (const [at, tarball] of tarballs().entries()) {
    await run({ command: ["tar", "-xzf", tarball, "--strip-components=1"], cwd: tree });
    treesBytes += await bytesIn(tree);
    for (const entry of at === 0 ? readdirSync(tree, { recursive: true, withFileTypes: true }) : []) {
      const file = path.join(entry.parentPath, entry.name);
      if (entry.isFile()) first.set(path.relative(directory, file), readFileSync(file));
    }
    for (const saver of savers) {
      const { seconds, processorSeconds } = await timed(0, { ...saver.save(VERSIONS[at]!), cwd: tree });
      saver.seconds += seconds;
      saver.processorSeconds += processorSeconds;
    }
  }
  const unpackedBytes = await bytesIn(control);
  const beganMs = performance.now();
  assert.equal((await client.applyRetention()).revisionsRemoved, 0n);
  const packSeconds = (performance.now() - beganMs) / 1_000;
  own.seconds += packSeconds;
  own.processorSeconds += (await usageOf(replica.pid))!.processorSeconds - startSeconds;
  for (const [file, bytes] of first) assert(bytes.equals((await client.readRevision(file, 1)).bytes), file);

  const plain = (what: string, value: string): Figure => ({ what, value });
  const historyBytes = await bytesIn(path.join(control, "history"));
  const figures = [
    plain(`${PACKAGE} ${VERSIONS[0]} to ${VERSIONS.at(-1)}: all ${VERSIONS.length} trees`, mb(treesBytes)),
    plain("Safefile: before compaction, which takes", `${mb(unpackedBytes)}, ${packSeconds.toFixed(1)} s`),
    plain("Safefile: packs and manifest", mb(historyBytes)),
  ];
  for (const { name, repository, seconds, processorSeconds } of savers) {
    const diskBytes = 1_024 * Number.parseInt(execFileSync("du", ["-sk", repository], { encoding: "utf8" }), 10);
    const value = `${mb(await bytesIn(repository))}, ${mb(diskBytes)}; ${seconds.toFixed(0)} s, ${processorSeconds.toFixed(0)} s`;
    figures.push(plain(`${name}: all files, their disk blocks; time, processor time`, value));
  }
  if (!borg) figures.push(plain("borg", "not installed"));
  if (!restic) return [...figures, plain("restic", "not installed")];
  const resticBytes = await bytesIn(restic.repository);
  for (const [what, bytes] of [
    ["packs and manifest", historyBytes],
    ["all files of `.safefile`", await bytesIn(control)],
  ] as const) {
    const share = bytes / resticBytes;
    figures.push({
      what: `${what} ÷ restic's repository`,
      value: share.toFixed(2),
    });
  }
  return figures;
};
