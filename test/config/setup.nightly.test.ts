/** The files that `init`, `renew` and `add-replica` write. test/install/production.root.release.test.ts starts them. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { copyFileSync, mkdirSync, readFileSync, readlinkSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import test, { type TestContext } from "node:test";
import { parse } from "yaml";
import { loadConfig } from "../../services/config/config.js";
import { addReplica, init, renew } from "../../services/server/setup/commands.js";
import type { InitFlags } from "../../services/server/setup/plan.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { freePort } from "../support/redis.js";
import { snapshotTree } from "../support/volume.js";

const read = (file: string | URL): string => readFileSync(file, "utf8");
const ofRepository = (file: string): string => read(new URL(`../../../${file}`, import.meta.url));
const port = Math.min(await freePort(), 65_000);

async function setUp(t: TestContext) {
  const top = await tempDir(Cleanup.of(t));
  process.env.XDG_CONFIG_HOME = `${top}/home`;
  const dir = `${top}/safefile`;
  const addresses = { listen: `127.0.0.1:${port}`, metrics: `127.0.0.1:${port + 100}` };
  const usual = { data: `${top}/data`, replicas: "2", user: userInfo().username, ...addresses };
  const write = async (flags: Partial<InitFlags> = {}, at = dir) => (await init(at, { ...usual, ...flags })).join("\n");
  return { top, dir, write };
}

test("init keeps secrets from others whatever the umask is, and prints none", async (t) => {
  const { top, dir, write } = await setUp(t);
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: 'a"$b', AWS_SESSION_TOKEN: "" });
  const umask = process.umask(0);
  const said = await write({ mirror: "s3://bucket/data" }).finally(() => process.umask(umask));
  const modes = Map.groupBy(await snapshotTree(dir), ([, { mode }]) => mode);
  const having = (mode: string) => modes.get(mode)!.flatMap(([name]) => (name.startsWith("units/") ? [] : name));
  assert.deepEqual([...modes.keys()].sort(), ["0600", "0640", "0644", "0700", "0755"]);
  assert.deepEqual([having("0644"), having("0755")], [["ca.pem", "server.pem"], ["units"]]);
  const forReplicas = "identities.yaml policies.cedar redis-password redis.conf safefile.yaml server.key";
  assert.equal(having("0640").join(" "), forReplicas);
  for (const secret of ["admin/safefile/admin.token", "redis-password"])
    assert.ok(
      !(said + read(`${dir}/redis.conf`) + read(`${dir}/identities.yaml`)).includes(read(`${dir}/${secret}`).trim()),
    );
  assert.match(read(`${dir}/environment`), /^AWS_SECRET_ACCESS_KEY="a\\"\\\$b"$/m);
  assert.equal(readlinkSync(`${top}/home/safefile`), `${dir}/admin/safefile`);
});

test("the units and Redis of a set-up are as strict as the shipped unit and the manual", async (t) => {
  const { dir, write } = await setUp(t);
  assert.match(await write(), /Warning: There is no mirror/);
  const lines = read(`${dir}/units/safefile-2.service`).split("\n");
  // Only a server with its own Redis needs a state directory, and no replica of a set-up is one.
  const own = /^(#|Description|RequiresMountsFor|Wants|After|User|ExecStart|RuntimeDirectory=|StateDirectory=)/;
  for (const line of ofRepository("deploy/systemd/safefile.service").split("\n"))
    assert.ok(own.test(line) || lines.includes(line), line);
  const umask = lines.find((line) => line.startsWith("UMask="))!;
  for (const unit of [
    read(`${dir}/units/safefile-recover.service`),
    ofRepository("deploy/systemd/safefile-recover.service"),
  ])
    assert.ok(unit.split("\n").includes(umask), unit);
  assert.ok(read(`${dir}/redis.conf`).endsWith(/>PASSWORD( .*\n)/.exec(ofRepository("docs/reference/redis.md"))![1]!));
});

test("init replaces no set-up and no profile, and a refused one leaves nothing", async (t) => {
  const { top, dir, write } = await setUp(t);
  await write();
  symlinkSync("data", `${top}/alias`);
  const files = async () => [...(await snapshotTree(top))].map(([name, { sha256, mode }]) => [name, sha256, mode]);
  const before = await files();
  await assert.rejects(write(), /is no empty directory/);
  await assert.rejects(write({}, `${top}/alias/secrets`), /DIR .* must lie outside --data/);
  for (const [flags, says] of [
    [{ data: `${top}/unmounted/data` }, /unmounted does not exist/],
    [{ data: `${top}/a\nExecStart=b` }, /control character/],
    [{ data: `${dir}/ca.pem` }, /is no directory/],
    [{ mirror: `file://${top}/alias/copy` }, /--mirror .* must lie outside --data/],
    [{ mirror: "/mnt/second" }, /must be file:/],
    [{ host: "files.example:7420" }, /no DNS name/],
    [{ replicas: "0" }, /--replicas must be/],
    [{ listen: "unix:/run/a:7420" }, /--listen must be/],
    [{ metrics: `127.0.0.1:${port + 1}` }, /overlap/],
    [{ redis: "redis://127.0.0.1:1,redis://127.0.0.1:2" }, /odd number/],
    // This one fails when the other files are written.
    [{ data: `${top}/new`, host: "a.example", mirror: "file:///proc/mirror" }, /No set-up was written/],
  ] as const)
    await assert.rejects(write(flags, `${top}/second`), says);
  assert.deepEqual(await files(), before);

  mkdirSync(`${top}/second`);
  const said = await write({ redis: "redis://127.0.0.1:1", data: `${top}/my "données" #1: %` }, `${top}/second`);
  assert.match(said, /exists, and was left as it is.*XDG_CONFIG_HOME=\S+second\/admin /s);
  assert.equal(readlinkSync(`${top}/home/safefile`), `${dir}/admin/safefile`);
  const { volumeRoot, redisUrls } = loadConfig({ SAFEFILE_CONFIG: `${top}/second/safefile.yaml` });
  assert.deepEqual([volumeRoot, redisUrls], [`${top}/my "données" #1: %`, ["redis://127.0.0.1:1"]]);
  assert.doesNotMatch(read(`${top}/second/units/safefile-second-1.service`), /redis/);
});

test("renew keeps key, authority and names, and leaves a certificate from elsewhere alone", async (t) => {
  const { dir, write } = await setUp(t);
  await write({ host: "Files.example,2001:db8::1" });
  const certificate = (name = "server") => new X509Certificate(read(`${dir}/${name}.pem`));
  const old = certificate();
  await renew(dir, undefined);
  assert.equal(certificate().subjectAltName, old.subjectAltName);
  await renew(dir, "192.0.2.7");
  const made = certificate();
  assert.notEqual(made.serialNumber, old.serialNumber);
  assert.ok(made.publicKey.equals(old.publicKey) && made.verify(certificate("ca").publicKey) && !made.ca);
  assert.ok(made.checkHost("files.example") && made.checkIP("2001:db8::1") && made.checkIP("192.0.2.7"));
  assert.equal(statSync(`${dir}/server.pem`).mode & 0o777, 0o644);

  const { cert } = new Authority(Cleanup.of(t)).issueForServer();
  copyFileSync(cert, `${dir}/server.pem`);
  await assert.rejects(renew(dir, undefined), /was not renewed. It is not from the authority/);
  assert.equal(read(`${dir}/server.pem`), read(cert));
});

test("add-replica copies the last unit with the next ports, and changes only the profile", async (t) => {
  const { top, dir, write } = await setUp(t);
  await write({ host: "files.example" });
  const unit = (number: number) => `${dir}/units/safefile-${number}.service`;
  writeFileSync(unit(2), read(unit(2)).replace("RestartSec=1", "RestartSec=7"));
  const before = await snapshotTree(dir);
  await addReplica(dir);
  const changed = [...(await snapshotTree(dir))].filter(([name, { sha256 }]) => before.get(name)?.sha256 !== sha256);
  assert.equal(changed.map(([name]) => name).join(), "admin/safefile/config.yaml,units/safefile-3.service");
  assert.match(read(unit(3)), new RegExp(`replica 3\n.*:${port + 2}\n.*:${port + 102}\n.*RestartSec=7`, "s"));
  const { local, remote } = parse(read(`${dir}/admin/safefile/config.yaml`)).profiles;
  assert.deepEqual([local.addresses[2], remote.addresses[2]], [`127.0.0.1:${port + 2}`, `files.example:${port + 2}`]);
  await assert.rejects(addReplica(top), /has no unit of a replica/);
});

test("metricsListen is one address with a port", () => {
  assert.equal(loadConfig({ SAFEFILE_METRICS_LISTEN: "[::1]:9464" }).metricsListen, "[::1]:9464");
  for (const SAFEFILE_METRICS_LISTEN of ["9464", "127.0.0.1:0", "unix:/run/a:1"])
    assert.throws(() => loadConfig({ SAFEFILE_METRICS_LISTEN }), /must be host:port/);
});
