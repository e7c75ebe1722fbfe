/**
 * Runs docs/production.md with the archive, in namespaces with a network and directories of their own. Scripts stand in
 * for apt-get and systemctl. container.root.release.test.ts runs the page under systemd itself.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { startCommand } from "../demo/program.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { descendantsOf, whyNoTool } from "./image.js";
import { BASH, builtPackages, ROOT, run, SLOW } from "./machine.js";
import { followProduction, productionCommands } from "./production.js";

/** Nothing that is written here reaches the host, and all processes end with the first one. */
const MACHINE = `memory=$0 packages=$1 redis=$(command -v "\${REDIS_SERVER_BIN:-redis-server}")
  # The namespace's copies of other tests' mounts would keep their file systems in use.
  findmnt -rno TARGET | { grep /safefile- || true; } | xargs -r umount --lazy --no-canonicalize
  mount -t tmpfs memory "$memory"; cd "$memory"; mkdir upper work bin packages
  cp "$packages"/*-linux-*.tar.gz packages
  cp "$redis" bin/redis-server; cp "$2/test/install/systemctl.sh" bin/systemctl; ln -s /bin/true bin/apt-get
  mount -t overlay -o lowerdir=/etc,upperdir=upper,workdir=work etc /etc
  rm -rf /etc/safefile
  for each in /opt /srv /mnt /root /run /var/lib /var/log; do mount -t tmpfs -o mode=755 memory $each; done
  mount --no-canonicalize --bind bin /usr/local/bin
  mkdir /run/packages; mount --no-canonicalize --bind packages /run/packages
  ip link set lo up; echo ready; exec sleep infinity`;

test("the production page has at most five commands, and none writes a file by hand", () => {
  const commands = productionCommands();
  assert.ok(commands.length > 0 && commands.length <= 5);
  for (const command of commands) assert.doesNotMatch(command, /[;&|<>`\\]|\$\(|^(sed|tee|cp|sh|bash) /);
});

test("the production page leads to two replicas with TLS, capture and a mirror", {
  ...SLOW,
  skip: whyNoTool("ip", "useradd", "setpriv"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const [memory, packages] = [await tempVolume(cleanup), await builtPackages(cleanup, ["archive"])];
  const unshare = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const machine = startCommand(cleanup, [...unshare, ...BASH, MACHINE, memory, packages, ROOT]);
  // unshare ignores SIGTERM while it waits.
  cleanup.defer(() => machine.signal("SIGKILL"));
  await machine.waitFor(/ready/);
  const enter = ["nsenter", "--mount", "--net", "--pid", `--target=${descendantsOf(machine.pid)[0]}`];
  const env = [
    "env",
    "-i",
    "HOME=/root",
    "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "PACKAGES=/run/packages",
  ];
  await followProduction(async (script) => (await run([...enter, ...env, ...BASH, script])).trim());
});
