import assert from "node:assert/strict";
import { chmod, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { after, beforeEach, test } from "node:test";
import { type Config, ConfigError, loadConfig, schema } from "../../services/config/config.js";
import { flag } from "../../services/config/fields.js";

const before = process.cwd();
const folders: string[] = [];

beforeEach(async () => {
  const folder = await mkdtemp(path.join(tmpdir(), "safefile-config-"));
  folders.push(folder);
  process.chdir(folder);
});
after(async () => {
  process.chdir(before);
  for (const folder of folders) await rm(folder, { recursive: true });
});

async function load(file: string | Uint8Array, env: Record<string, string> = {}): Promise<Config> {
  await writeFile("safefile.yaml", file);
  return loadConfig(env);
}

async function problems(file: string | Uint8Array, env: Record<string, string> = {}): Promise<string> {
  return problemsOf(() => load(file, env));
}

async function problemsOf(call: () => Config | Promise<Config>): Promise<string> {
  try {
    await call();
  } catch (error) {
    assert(error instanceof ConfigError, String((error as Error).stack));
    return error.message;
  }
  return assert.fail("the settings were taken");
}

const SETTINGS = "# Größe\nvolumeRoot: /mnt/Größe\nleaseMs: 5000\nredisUrls: [redis://a, redis://b, redis://c]\n";
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");
const MARK = "\ufeff";
const SAVED: Readonly<Record<string, string | Uint8Array>> = {
  "UTF-8": SETTINGS,
  "UTF-8 with a mark": MARK + SETTINGS,
  "lines that end like on Windows": SETTINGS.replaceAll("\n", "\r\n"),
  "lines that end like on an old Mac": SETTINGS.replaceAll("\n", "\r"),
  "UTF-8 with a mark and Windows line ends": MARK + SETTINGS.replaceAll("\n", "\r\n"),
  "no line end": SETTINGS.trimEnd(),
  JSON: JSON.stringify({ volumeRoot: "/mnt/Größe", leaseMs: 5000, redisUrls: ["redis://a", "redis://b", "redis://c"] }),
};

for (const [how, file] of Object.entries(SAVED))
  test(`settings in a file saved as ${how} are read`, async () => {
    const { volumeRoot, leaseMs, redisUrls } = await load(file);
    assert.deepEqual(
      { volumeRoot, leaseMs, redisUrls },
      { volumeRoot: "/mnt/Größe", leaseMs: 5000, redisUrls: ["redis://a", "redis://b", "redis://c"] },
    );
  });

test("without a file, or with an empty one, all settings have their defaults", async () => {
  const defaults = schema.parse({});
  assert.deepEqual(loadConfig({}), defaults);
  for (const empty of ["", "\n", "# nothing\n", "---\n", MARK, "{}"]) assert.deepEqual(await load(empty), defaults);
});

test("a file in another encoding is refused with its name and that cause", async () => {
  const others = [
    Buffer.from(SETTINGS, "latin1"),
    utf16(MARK + SETTINGS),
    utf16("leaseMs: 5000\n"),
    "leaseMs: 5000\n\0",
  ];
  for (const file of others) assert.match(await problems(file), /^safefile\.yaml.*UTF-8/);
});

const BROKEN: readonly [file: string, says: RegExp][] = [
  ["leaseMs: 5000\nlockWaitMs: 1\nleaseMs: 6000\n", /^safefile\.yaml, line 3: "leaseMs: 6000": is there twice/],
  ["redisUrls:\n\t- redis://a\n", /^safefile\.yaml, line 2: "…": begins with a tab: use blanks/],
  ["volumeName: [a\nleaseMs: 5000\n", /^safefile\.yaml, line \d: /],
  ["leaseMs: 5000\n---\nleaseMs: 6000\n", /^safefile\.yaml, line 2: "---": begins a second document/],
  ["volumeName:\u00a0a\nleaseMs: 5000\n", /^safefile\.yaml, line 1: .*There is a no-break space/],
  ["redisUrls: [redis://me:secret@a\n", /^safefile\.yaml, line \d: /],
  ["- leaseMs: 5000\n", /^safefile\.yaml, line 1: "- leaseMs: 5000" is a list: write settings without the dash/],
  ["# a\nleaseMs:5000\n", /^safefile\.yaml, line 2: "leaseMs:5000" is no setting, as `leaseMs: 5000`/],
  ["leaseMs=5000\n", /^safefile\.yaml, line 1: "leaseMs=5000" is no setting/],
  ["\n\nLeaseMs: 5000\n", /^LeaseMs: no such setting; it is spelled leaseMs \(safefile\.yaml, line 3\)$/],
  ["uploadEndRequired: true\n", /^uploadEndRequired: .* no longer exists, so delete it; every upload .*line 1\)$/],
  ["chunkBytes: 1024\n", /^chunkBytes: .* no longer exists, so delete it; the replica chooses /],
  ["lease_ms: 5000\n", /^lease_ms: no such setting; it is spelled leaseMs/],
  ["SAFEFILE_LEASE_MS: 5000\n", /it is spelled leaseMs/],
  ["limits:\n  leaseMs: 5000\n", /^limits: .*all stand at the left margin \(safefile\.yaml, line 1\)$/],
  ["leaseMs: yes\n", /^leaseMs: must be a whole number of milliseconds \("yes" in safefile\.yaml, line 1\)$/],
  ["leaseMs: true\n", /^leaseMs: must be a whole number/],
  ["leaseMs:\n", /^leaseMs: has no value; take the line out for the default \(safefile\.yaml, line 1\)$/],
  ["leaseKeepMs: ''\n", /^leaseKeepMs: must be a whole number/],
  ["leaseMs: 10s\n", /^leaseMs: must be a whole number of milliseconds: write 10000 \("10s" in/],
  ["drainMs: 1.5 min\n", /: write 90000 /],
  ["segmentBytesMax: 64MiB\n", /^segmentBytesMax: must be a whole number of bytes: write 67108864 /],
  ["streamsMax: 5k\n", /^streamsMax: must be a whole number \("5k"/],
  // Some countries write ten thousand like this, and a parser reads ten.
  ["leaseKeepMs: 10.000\n", /^leaseKeepMs: .*: write 10000, if that is what it means \("10\.000" in/],
  ["leaseKeepMs: 10,000\n", /: write 10000, if/],
  ["leaseMs: 5\n", /^leaseMs: must be at least 100 milliseconds \("5" in safefile\.yaml, line 1\)$/],
  ["streamsMax: 200000\n", /^streamsMax: must be at most 100000 \("200000"/],
  ["streamsMax: 1.5\n", /^streamsMax: must be a whole number \("1\.5"/],
  [
    "logLevel: Info\n",
    /^logLevel: must be one of silent, error, warn, info, debug \("Info" in safefile\.yaml, line 1\)$/,
  ],
  ["volumeName: Main Volume\n", /^volumeName: must be 1 to 63 of a-z, 0-9 and -.*\("Main Volume"/],
  [
    "redisUrls: [redis://me:secret@a, redis://b]\n",
    /^redisUrls: must be an odd number of servers.* \(in safefile\.yaml, line 1\)$/,
  ],
];

for (const [file, says] of BROKEN)
  test(`a wrong setting is refused by name, line and value: ${JSON.stringify(file)}`, async () => {
    const said = await problems(file);
    assert.match(said, says);
    assert.doesNotMatch(said, /secret/);
  });

test("all problems are reported at once", async () => {
  const said = await problems("leaseMs: yes\nstreams: 5\n", { SAFEFILE_DRAIN_MS: "soon" });
  assert.deepEqual(
    said.split("\n").map((line) => line.split(":")[0]),
    ["streams", "leaseMs", "drainMs"],
  );
});

test("values are read as they look", async () => {
  const { leaseMs, volumeName, drainMs, redisUrls, lockWaitMs } = await load(
    "leaseMs: 1_000\nvolumeName: 2024\ndrainMs: '5000'\nredisUrls: redis://a, redis://b,redis://c\nlockWaitMs: 5000.0\n",
  );
  assert.deepEqual(
    { leaseMs, volumeName, drainMs, lockWaitMs },
    { leaseMs: 1000, volumeName: "2024", drainMs: 5000, lockWaitMs: 5000 },
  );
  assert.deepEqual(redisUrls, ["redis://a", "redis://b", "redis://c"]);
});

test("environment variables override the file and lose surrounding blanks, and an empty one counts as unset", async () => {
  const env = {
    SAFEFILE_LEASE_MS: " 7000\r",
    SAFEFILE_LOCK_WAIT_MS: "",
    SAFEFILE_VOLUME_ROOT: " ",
    SAFEFILE_CONFIG: "",
  };
  const config = await load("leaseMs: 5000\nlockWaitMs: 1\nvolumeRoot: /mnt/a\n", env);
  assert.deepEqual([config.leaseMs, config.lockWaitMs, config.volumeRoot], [7000, 1, "/mnt/a"]);
});

test("a variable that is no setting is refused, and the error suggests the intended name", async () => {
  assert.match(
    await problems("", { SAFEFILE_LEASEMS: "5" }),
    /^SAFEFILE_LEASEMS: no such setting; it is spelled SAFEFILE_LEASE_MS$/,
  );
  assert.match(await problems("", { safefile_lease_ms: "5000" }), /it is spelled SAFEFILE_LEASE_MS/);
  assert.match(
    await problems("", { SAFEFILE_UPLOAD_END_REQUIRED: "true" }),
    /^SAFEFILE_UPLOAD_END_REQUIRED: .* delete it/,
  );
  assert.match(await problems("", { SAFEFILE_PORT: "7420" }), /^SAFEFILE_PORT: no such setting/);
  assert.match(await problems("", { SAFEFILE_LEASE_MS: "5" }), /^leaseMs: .*\("5" in SAFEFILE_LEASE_MS\)$/);
});

test("variables that Kubernetes sets for a service called safefile are not taken for settings", async () => {
  await load("", {
    SAFEFILE_SERVICE_HOST: "10.0.0.11",
    SAFEFILE_SERVICE_PORT: "7420",
    SAFEFILE_SERVICE_PORT_GRPC: "7420",
    SAFEFILE_PORT: "tcp://10.0.0.11:7420",
    SAFEFILE_PORT_7420_TCP: "tcp://10.0.0.11:7420",
    SAFEFILE_PORT_7420_TCP_PROTO: "tcp",
    SAFEFILE_PORT_7420_TCP_PORT: "7420",
    SAFEFILE_PORT_7420_TCP_ADDR: "10.0.0.11",
    SAFEFILE_REDIS_PORT: "tcp://10.0.0.12:6379",
    SAFEFILE_REDIS_SERVICE_HOST: "10.0.0.12",
  });
});

test("a configuration path that is missing, misspelled or no file is refused by name", async () => {
  assert.match(await problemsOf(() => loadConfig({ SAFEFILE_CONFIG: "no.yaml" })), /^no\.yaml does not exist/);
  await writeFile("safefile.yml", "leaseMs: 5000\n");
  assert.match(await problemsOf(() => loadConfig({})), /^safefile\.yml is not read: rename it to safefile\.yaml/);
  assert.equal(loadConfig({ SAFEFILE_CONFIG: "safefile.yml" }).leaseMs, 5000);
  await symlink("nowhere", "safefile.yaml");
  assert.match(await problemsOf(() => loadConfig({})), /^safefile\.yaml is a link to a file that does not exist/);
  await rm("safefile.yaml");
  await mkdir("safefile.yaml");
  assert.match(await problemsOf(() => loadConfig({})), /^safefile\.yaml is a directory/);
});

test("an unreadable file is refused", async () => {
  await writeFile("safefile.yaml", "leaseMs: 5000\n");
  await chmod(".", 0o755);
  await chmod("safefile.yaml", 0);
  const isRoot = process.geteuid?.() === 0;
  // Root can read every file.
  if (isRoot) process.seteuid?.(65534);
  try {
    assert.match(
      await problemsOf(() => loadConfig({})),
      /^safefile\.yaml may not be read by user \d+: chmod or chown it$/,
    );
  } finally {
    if (isRoot) process.seteuid?.(0);
  }
});

test("a working directory that may not be searched is named as the cause", async (t) => {
  const directory = process.cwd();
  await chmod(directory, 0);
  t.after(() => chmod(directory, 0o700));
  assert.match(await problemsOf(() => loadConfig({})), /may not look for safefile\.yaml in the working directory/);
});

test("variables of the command, which a replica may inherit, are no settings", async () => {
  const env = { SAFEFILE_ADDRESS: "a:1", SAFEFILE_PROFILE: "prod", SAFEFILE_TOKEN_FILE: "/run/token" };
  assert.equal((await load(SETTINGS, env)).leaseMs, 5000);
});

test("a flag takes each spelling of YAML", () => {
  assert.deepEqual(
    ["TRUE", "True", "FALSE", undefined].map((each) => flag("").parse(each)),
    [true, true, false, false],
  );
});
