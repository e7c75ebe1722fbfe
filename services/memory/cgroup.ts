import { readFileSync } from "node:fs";

/** Reads a file. Returns "" if it is unreadable, since not every kernel or container has every cgroup file. */
function textAt(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}

/**
 * The lowest memory limit of this process's cgroup and its ancestors; Infinity if there is none. Node's own figure is
 * not used, for two reasons. It ignores the ancestors, and it treats the soft limit of cgroup v1 as a limit, although
 * that is only a reservation.
 */
export function cgroupLimitBytes(root = ""): number {
  const limits: (string | undefined)[] = [];
  for (const [, controllers = "", own = ""] of textAt(`${root}/proc/self/cgroup`).matchAll(/^\d+:([^:]*):(.*)$/gm)) {
    const isVersion1 = controllers.split(",").includes("memory");
    if (controllers !== "" && !isVersion1) continue;
    // Read the limits of each level, from the mount point down to the process's cgroup. The mount point itself must be
    // included, because in a container it is the container's own cgroup.
    let directory = `${root}/sys/fs/cgroup${isVersion1 ? "/memory" : ""}`;
    for (const name of own.split("/")) {
      directory += `/${name}`;
      const read = (file: string): string => textAt(`${directory}/memory.${file}`);
      // `hierarchical_memory_limit` also covers the parents that a container cannot see.
      if (isVersion1) limits.push(read("limit_in_bytes"), /^hierarchical_memory_limit (\d+)/m.exec(read("stat"))?.[1]);
      // `memory.high` counts as a limit too, because above it the kernel throttles a process until it hardly runs.
      else limits.push(read("max"), read("high"));
    }
  }
  return Math.min(...limits.map(Number).filter((limit) => limit > 0));
}
