import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { Running } from "../mount/host.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, tempDir } from "../support/cli.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { attributesAt, shell } from "./samples.js";

const hasSamba = ["smbd", "smbclient", "smbcacls"].every((tool) => spawnSync(tool, ["--version"]).status === 0);
const skip = !IS_ROOT ? "Samba needs root" : !hasSamba && "Samba is not installed";

/**
 * Serves `share`, with all its state in `home`. Returns a function that runs a client. `smbcacls` knows only the usual
 * port, so server and clients get a loopback interface of their own.
 */
async function startSamba(cleanup: Cleanup, home: string, share: string) {
  const places = [
    "private dir",
    "lock directory",
    "state directory",
    "cache directory",
    "pid directory",
    "ncalrpc dir",
  ];
  const config = `${home}/smb.conf`;
  writeFileSync(
    config,
    `[global]
      ${places.map((name) => `${name} = ${home}/state`).join("\n")}
      log file = ${home}/log
      interfaces = 127.0.0.1
      bind interfaces only = yes
      smb ports = 445
      disable netbios = yes
      multicast dns register = no
      load printers = no
      kernel oplocks = yes
    [share]
      path = ${share}
      read only = no
      vfs objects = acl_xattr\n`,
  );
  shell(home, `mkdir state; printf 'test\\ntest\\n' | smbpasswd -c ${config} -sa root`);
  const script = `ip link set lo up; exec smbd --foreground --debug-stdout -d2 -s ${config}`;
  const command = ["--net", "--pid", "--kill-child", "sh", "-ec", script];
  const smbd = new Running(spawn("unshare", command, { stdio: ["ignore", "pipe", "pipe"] }));
  cleanup.defer(() => smbd.child.kill("SIGKILL") && smbd.ended);
  await smbd.prints(/waiting for connections/);
  const enter = `nsenter --net --target ${smbd.child.pid}`;
  return (tool: string, words: string): string =>
    shell(home, `${enter} ${tool} --configfile=${config} -U root%test //127.0.0.1/share ${words}`);
}

test("a share that a client of Samba has ruined comes back with its Windows rights", { skip }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, home, redis] = await Promise.all([tempVolume(cleanup), tempDir(cleanup), startRedis({ cleanup })]);
  const { address } = await startReplica({ cleanup, volume, redis: [redis.url], uid: 0 });
  const run = async (words: string): Promise<void> => {
    const { stderr } = await exitsWith(0, words, { address, stdin: "more" });
    assert.doesNotMatch(stderr, /did not keep|left out/);
  };
  shell(home, `mkdir ${volume}/share; echo good >good; echo ruined >ruined`);
  const samba = await startSamba(cleanup, home, `${volume}/share`);
  const smbclient = (commands: string) => samba("smbclient", `-c '${commands}'`);
  const smbcacls = (name: string, more = "") => samba("smbcacls", `${name} --numeric ${more}`);
  const files = ["pay/list", "staff/plan", "notes"];
  const names = ["pay", "staff", ...files];
  smbclient(`mkdir pay; mkdir staff; ${files.map((file) => `put good ${file}`).join("; ")}; setmode notes +h`);
  // No POSIX ACL can say this: the accounts have no uid.
  for (const [at, name] of names.entries()) smbcacls(name, `--add ACL:S-1-5-21-1-2-3-110${at}:1/0/0x00010000`);
  const rights = () => names.map((name) => smbcacls(name));
  const onDisk = () => Promise.all(names.map((name) => attributesAt(`${volume}/share/${name}`)));
  const before = { rights: rights(), onDisk: await onDisk() };
  for (const each of before.rights) assert.match(each, /S-1-5-21-1-2-3-110/);
  await run("snapshot create share good");

  smbclient("deltree pay; put ruined staff/plan; rename notes notes.locked");
  for (const name of ["staff", "staff/plan"]) smbcacls(name, "--add ACL:S-1-1-0:0/0/0x001f01ff");
  assert.notEqual(smbcacls("staff"), before.rights[1]);
  await run("restore share --snapshot good --delete-extra --keep-times");
  assert.deepEqual({ rights: rights(), onDisk: await onDisk() }, before);
  for (const file of files) assert.equal(readFileSync(`${volume}/share/${file}`, "utf8"), "good\n");

  await run("append share/pay/list");
  assert.deepEqual(rights(), before.rights);
});
