/** A new host for docs/production.md: namespaces with a network and directories of their own, and the archive. */
import { startCommand } from "../demo/program.js";
import type { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { descendantsOf, whyNoTool } from "./image.js";
import { BASH, builtPackages, ROOT, run } from "./machine.js";

/** Only what is written to /srv and /mnt reaches the real host, and all processes end with the first one. */
const MACHINE = `memory=$0 packages=$1 disk=$3 redis=$(command -v "\${REDIS_SERVER_BIN:-redis-server}")
  # The namespace's copies of other tests' mounts would keep their file systems in use.
  findmnt -rno TARGET | { grep /safefile- || true; } | xargs -r umount --lazy --no-canonicalize
  mount -t tmpfs memory "$memory"; cd "$memory"; mkdir upper work bin packages
  cp "$packages"/*-linux-*.tar.gz packages
  cp "$redis" bin/redis-server; cp "$2/test/install/systemctl.sh" bin/systemctl; ln -s /bin/true bin/apt-get
  cp "$2/test/install/share.sh" bin
  mount -t overlay -o lowerdir=/etc,upperdir=upper,workdir=work etc /etc
  rm -rf /etc/safefile
  mkdir -m 755 "$disk"/{srv,mnt}
  for each in /srv /mnt; do mount --no-canonicalize --bind "$disk$each" $each; done
  for each in /opt /root /run /var/lib /var/log; do mount -t tmpfs -o mode=755 memory $each; done
  mount --no-canonicalize --bind bin /usr/local/bin
  mkdir /run/packages; mount --no-canonicalize --bind packages /run/packages
  ip link set lo up; echo ready; exec sleep infinity`;

export const whyNoHost = (...tools: string[]): string | false => whyNoTool("ip", "useradd", "setpriv", ...tools);

export interface Host {
  /** Its first process, as this one sees it. */
  readonly pid: number;
  /** Has its /srv and /mnt. */
  readonly disk: string;
  /** Runs a script as root, and returns its output without the last line end. */
  root(script: string): Promise<string>;
}

export async function newHost(cleanup: Cleanup): Promise<Host> {
  const memory = await tempVolume(cleanup);
  const disk = await tempVolume(cleanup);
  const packages = await builtPackages(cleanup, ["archive"]);
  const unshare = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const machine = startCommand(cleanup, [...unshare, ...BASH, MACHINE, memory, packages, ROOT, disk]);
  // unshare ignores SIGTERM while it waits.
  cleanup.defer(() => machine.signal("SIGKILL"));
  await machine.waitFor(/ready/);
  const pid = descendantsOf(machine.pid)[0]!;
  const enter = ["nsenter", "--mount", "--net", "--pid", `--target=${pid}`];
  const env = [
    "env",
    "-i",
    "HOME=/root",
    "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "PACKAGES=/run/packages",
  ];
  return { pid, disk, root: async (script) => (await run([...enter, ...env, ...BASH, script])).trim() };
}
