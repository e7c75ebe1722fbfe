/** Builds the image, and starts it alone and as the deployment files say. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { LockService, SafefileClient } from "@safefile/client";
import { Hosts } from "../network/hosts.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";
import { type ContainerSpec, composeContainers, kubernetesContainers } from "./deployments.js";
import { type Container, Images, whyNoTool } from "./image.js";
import { builtPackages, codeOf, ROOT, report, run, SLOW } from "./machine.js";
import { followProduction } from "./production.js";
import { bootDebian } from "./systemd.js";

test("the archive in containers", { ...SLOW, skip: whyNoTool("buildah", "mmdebstrap", "ip") }, async (t) => {
  const cleanup = Cleanup.of(t);
  const images = await Images.withBase(cleanup);
  const packages = await builtPackages(cleanup, ["archive"]);
  const beginMs = performance.now();
  await images.build(packages);
  const tookMs = performance.now() - beginMs;
  const size = await images.shell('du -sB1 "$(buildah mount "$(buildah from --pull-never localhost/safefile)")"');
  report(t, "image, from archive and base", tookMs, Number.parseInt(size, 10));

  await t.test("the image serves, drains on SIGTERM and recovers after SIGKILL", SLOW, (t) =>
    alone(Cleanup.of(t), images),
  );
  for (const [name, specs] of Object.entries({ Compose: composeContainers(), Kubernetes: kubernetesContainers() }))
    await t.test(`the containers for ${name} outlast a replica and a Redis`, SLOW, (t) =>
      together(Cleanup.of(t), images, specs),
    );
  await t.test(
    "the units for systemd recover, serve, restart and stop",
    { ...SLOW, skip: whyNoTool("systemd-nspawn") },
    (t) => underSystemd(Cleanup.of(t), images, packages),
  );
});

test("the production page under systemd", {
  ...SLOW,
  skip: whyNoTool("buildah", "mmdebstrap", "systemd-nspawn"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const booted = await bootDebian(cleanup, await Images.withBase(cleanup), await builtPackages(cleanup, ["archive"]));
  const root = (script: string) => booted(`trap 'journalctl -n 50 -u "safefile*"' ERR\n${script}`);
  const shown = (property: string, unit: string) => root(`systemctl show --value -p ${property} safefile-${unit}`);
  await followProduction(root);
  assert.equal(await root("systemd-analyze verify /etc/safefile/units/* 2>&1"), "");
  assert.equal(await root("systemctl is-enabled safefile-{1,2,3,redis,renew.timer} | uniq"), "enabled");
  assert.deepEqual([await shown("SubState", "renew.timer"), await shown("Result", "renew")], ["waiting", "success"]);

  await root(`kill -KILL ${await shown("MainPID", "1")} ${await shown("MainPID", "redis")}`);
  await eventually(async () => assert.equal(await shown("NRestarts", "1"), "1"));
  await eventually(() => root("printf two | /opt/safefile/bin/safefile put - b"));
  // As at a boot: the replica starts what it needs, and serves when the command returns.
  await root("systemctl stop safefile-{1,2,3,redis,recover}; systemctl start safefile-2");
  assert.equal(await shown("Result", "1"), "success");
  assert.equal(await root("/opt/safefile/bin/safefile cat b"), "two");

  const odd = `'/srv/my "données" 100% $x'`;
  await root(`mkdir ${odd}; cd ${odd}; export PATH=/opt/safefile/bin:$PATH
    safefile-server init "it's odd" --data data --listen 127.0.0.1:7520 --metrics 127.0.0.1:9564 --replicas 1
    systemctl enable --now "$PWD/it's odd"/units/*
    printf odd | XDG_CONFIG_HOME="$PWD/it's odd/admin" safefile put - a`);
  assert.equal(await root(`cat ${odd}/data/a`), "odd");
});

async function alone(cleanup: Cleanup, images: Images): Promise<void> {
  const dir = await tempVolume(cleanup);
  const hosts = await Hosts.start(cleanup, 1);
  // The socket lets this process reach into the container's network.
  const env = {
    SAFEFILE_LISTEN: "127.0.0.1:7420,unix:/data/api",
    SAFEFILE_DRAIN_MS: "120000",
    SAFEFILE_LEASE_MS: "2000",
    // The upload that the kill breaks can be resumed, so its bytes stay for a while.
    SAFEFILE_UPLOAD_KEEP_MS: "60000",
    SAFEFILE_UPLOAD_CLEAN_MS: "1000",
  };
  const start = (host = hosts.server) =>
    images.start(cleanup, { name: "alone", env, volumes: { "/data": "data" } }, dir, hosts.in(host));
  const connect = async ({ main }: Container, attemptsMax: number) => {
    await main.waitFor(/is ready/);
    return cleanup.closing(new SafefileClient({ address: `unix:${dir}/data/api`, retry: { attemptsMax } }));
  };

  const first = await start();
  const client = await connect(first, 1);
  await eventually(first.checkHealth);
  assert.equal(await first.shell("id -u"), "10001\n");
  await assert.rejects(first.shell("touch /tmp/a"), /Read-only file system/);
  await first.shell("printf one | safefile put - a");
  const rival = await start(hosts.host(0));
  assert.equal(await rival.main.exited, 69);
  assert.match(rival.main.output(), /serves \/data, perhaps in another container/);

  const large = randomBytes(1 << 19);
  // The lock keeps this change under way until the drain has begun.
  const { lockId } = await client.locks.acquire("large", { ttlMs: 120_000 });
  const drain = async () => {
    await eventually(async () =>
      assert.notDeepEqual((await client.call(LockService.method.getWaitGraph, {})).edges, []),
    );
    first.stop();
    await eventually(() => assert.rejects(first.checkHealth(), /exit 1$/));
    await assert.rejects(client.write("late", large), { reason: "REPLICA_DRAINING" });
    await client.locks.release(lockId);
  };
  await Promise.all([client.write("large", large, { lockWaitMs: 120_000 }), drain()]);
  assert.equal(await first.main.exited, 0, first.main.output());

  const second = await start();
  const killed = await connect(second, 1);
  await killed.write("a", Buffer.from("two"));
  async function* cutOff() {
    yield randomBytes(4 << 20);
    await eventually(async () => assert.notDeepEqual(await readdir(`${dir}/data/.safefile/uploads`), []));
    await second.kill();
  }
  await assert.rejects(killed.upload("large", cutOff()), { outcome: /NOT_COMMITTED|UNKNOWN/ });
  await second.main.exited;

  const third = await start();
  const later = await connect(third, 100);
  assert.ok(large.equals(await readFile(`${dir}/data/large`)));
  assert.equal(Buffer.from((await later.read("a")).bytes).toString(), "two");
  await later.rollback("a", 1);
  assert.equal(await readFile(`${dir}/data/a`, "utf8"), "one");
  await eventually(async () => assert.deepEqual(await readdir(`${dir}/data/.safefile/uploads`), []));
}

async function together(cleanup: Cleanup, images: Images, specs: readonly ContainerSpec[]): Promise<void> {
  const dir = await tempVolume(cleanup);
  await run([`${ROOT}/deploy/make-secrets.sh`, "secrets"], { cwd: dir });
  const hosts = await Hosts.start(cleanup, specs.length);
  await hosts.run(hosts.server, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward");
  const net = (at: number) => `10.87.${at + 1}`;
  await writeFile(path.join(dir, "hosts"), specs.map(({ name }, at) => `${net(at)}.2 ${name}\n`).join(""));
  const containers: Container[] = [];
  for (const [at, spec] of specs.entries()) {
    await hosts.run(hosts.host(at), "ip", "route", "add", "10.87.0.0/16", "via", `${net(at)}.1`);
    const files = { ...spec.files, "/etc/hosts": "hosts" };
    containers.push(await images.start(cleanup, { ...spec, files }, dir, hosts.in(hosts.host(at))));
  }
  assert.deepEqual(
    specs.map(({ name }) => name.includes("redis")),
    [false, false, false, true, true, true],
  );
  for (const { main, checkHealth } of containers.toReversed()) {
    await main.waitFor(/"ready"|Ready to accept/, 120_000);
    await eventually(checkHealth);
  }
  const command = [...hosts.in(hosts.server), process.execPath, `${ROOT}/clients/cli/bundle/safefile.cjs`];
  const stranger = (at: number, ...words: string[]) =>
    run([...command, ...words, `--address=${net(at)}.2:7420`, "--server-name=safefile", "--ca=secrets/ca.pem"], {
      cwd: dir,
    });
  const admin = (at: number, ...words: string[]) => stranger(at, ...words, "--token-file=secrets/admin.token");
  for (const text of ["one", "two"]) await writeFile(path.join(dir, text), text);

  await admin(0, "put", "one", "a");
  assert.equal(await admin(1, "cat", "a"), "one");
  await assert.rejects(stranger(1, "cat", "a", "--json"), /UNAUTHENTICATED/);
  assert.match(await containers[3]!.shell("redis-cli dbsize"), /NOAUTH/);
  await containers[0]!.kill();
  await containers[5]!.kill();
  await eventually(() => admin(1, "put", "two", "a", "--if-revision=1", "--request-id=second"));
  assert.equal(await admin(2, "cat", "a"), "two");
  assert.equal(await admin(2, "cat", "a", "--revision=1"), "one");
  containers[1]!.stop();
  assert.equal(await containers[1]!.main.exited, 0, containers[1]!.main.output());
}

async function underSystemd(cleanup: Cleanup, images: Images, packages: string): Promise<void> {
  const root = await bootDebian(cleanup, images, packages);
  const shown = (property: string) => root(`systemctl show --value -p ${property} safefile`);
  await root(`trap 'journalctl -u "safefile*"' ERR\n${codeOf("docs/reference/hosts.md", "useradd")}`);
  assert.equal(await root("systemd-analyze verify /etc/systemd/system/safefile*.service 2>&1"), "");
  await root("printf one | safefile put - a");
  assert.equal(await root("stat -c %U /srv/data/a"), "safefile");
  const caller = (address: string) => root(`runuser -u caller -- env SAFEFILE_ADDRESS=${address} safefile cat a 2>&1`);
  await root("useradd caller");
  await assert.rejects(caller("127.0.0.1:7420"), /admits only its own user/);
  await assert.rejects(caller("unix:/run/safefile/api.sock"));
  await root("usermod -aG safefile caller");
  assert.equal(await caller("unix:/run/safefile/api.sock"), "one");

  await root(`kill -KILL ${await shown("MainPID")}`);
  await eventually(async () => assert.equal(await shown("NRestarts"), "1"));
  assert.equal(await root("safefile health --wait --timeout 2m >&2; safefile cat a"), "one");
  await root("systemctl stop safefile safefile-recover");
  assert.equal(await shown("Result"), "success");

  // This reader succeeds only if the recovery has ended before it starts.
  const reader = "[Service]\nType=oneshot\nExecStart=systemctl is-active safefile-recover";
  await root(`echo '${reader}' >/etc/systemd/system/my-program.service`);
  await root(codeOf("docs/production.md", "after-recovery.conf"));
  await root("systemctl start my-program; systemctl stop safefile-recover; mv /srv/data /srv/gone");
  await assert.rejects(root("systemctl start my-program"), /dependency job/);
  await root("systemctl start safefile");
  await eventually(async () => assert.equal(await shown("ActiveState"), "failed"));
  assert.deepEqual([await shown("ExecMainStatus"), await shown("NRestarts")], ["78", "0"]);
}
