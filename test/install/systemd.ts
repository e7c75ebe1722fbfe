import { startCommand } from "../demo/program.js";
import type { Cleanup } from "../support/cleanup.js";
import { descendantsOf, type Images } from "./image.js";
import { BASH, run, shell } from "./machine.js";

/**
 * Prints a new cgroup below the current one, in each hierarchy where systemd keeps track of its services. They have one
 * name, because systemd-nspawn repeats the path of one hierarchy in the other.
 */
const MAKE_CGROUPS = `make() {
    [ -n "$1" ] || return 0
    cgroup="$1$(sed -n "s/^[0-9]*:$2://p" /proc/self/cgroup)/safefile-$$"
    mkdir "$cgroup" && echo "$cgroup"
  }
  make "$(findmnt -nfo TARGET -t cgroup2)" ""
  make "$(findmnt -nfo TARGET -t cgroup -O name=systemd)" name=systemd`;

/**
 * Boots Debian with systemd, OpenSSL and the Redis program, but no Node and no network. Returns a shell of its root
 * user.
 */
export async function bootDebian(
  cleanup: Cleanup,
  images: Images,
  packages: string,
): Promise<(script: string) => Promise<string>> {
  const root = await images.shell(`name=$(buildah from --pull-never localhost/base)
    buildah run "$name" -- sh -c 'apt-get update && apt-get install -y --no-install-recommends systemd redis-tools openssl' >&2
    buildah mount "$name"`);
  const cgroups = (await shell(MAKE_CGROUPS)).trim().split("\n");
  cleanup.defer(() => run(["find", ...cgroups, "-depth", "-type", "d", "-delete"]));
  const boot = `root=$0 packages=$1; shift
    for cgroup; do echo $$ >"$cgroup/cgroup.procs"; done
    mount -t tmpfs run /run
    exec systemd-nspawn --boot --directory "$root" --machine safefile --bind-ro "$packages:/packages" \
      --private-network --register=no --keep-unit --link-journal=no`;
  const machine = startCommand(cleanup, [
    ...images.enter,
    "unshare",
    "--mount",
    ...BASH,
    boot,
    root,
    packages,
    ...cgroups,
  ]);
  await machine.waitFor(/Reached target.*Multi-User/);
  const enter = ["nsenter", "--all", `--target=${descendantsOf(machine.pid)[0]}`];
  const env = ["env", "-i", "HOME=/root", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "PACKAGES=/packages"];
  return async (script) => (await run([...enter, ...env, ...BASH, script])).trim();
}
