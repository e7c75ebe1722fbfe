import { readFileSync } from "node:fs";

/** Empty for a file that this kernel or container does not show. */
function textAt(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}

/**
 * The lowest memory limit of this process's cgroup and of all above it; Infinity without any. Node reads only the
 * process's own cgroup, and takes the soft limit of version 1, which is a reservation, for a limit.
 */
export function cgroupLimitBytes(root = ""): number {
  const limits: (string | undefined)[] = [];
  for (const [, controllers = "", own = ""] of textAt(`${root}/proc/self/cgroup`).matchAll(/^\d+:([^:]*):(.*)$/gm)) {
    const isVersion1 = controllers.split(",").includes("memory");
    if (controllers !== "" && !isVersion1) continue;
    // Start at the root of the hierarchy: inside a container, that is the container's own cgroup.
    let directory = `${root}/sys/fs/cgroup${isVersion1 ? "/memory" : ""}`;
    for (const name of own.split("/")) {
      directory += `/${name}`;
      const read = (file: string): string => textAt(`${directory}/memory.${file}`);
      // `hierarchical_memory_limit` also covers the parents that a container cannot see.
      if (isVersion1) limits.push(read("limit_in_bytes"), /^hierarchical_memory_limit (\d+)/m.exec(read("stat"))?.[1]);
      // Above memory.high the kernel throttles a process until it hardly runs.
      else limits.push(read("max"), read("high"));
    }
  }
  return Math.min(...limits.map(Number).filter((limit) => limit > 0));
}
