import { access, constants, lstat, readFile, readlink, realpath } from "node:fs/promises";
import { release } from "node:os";
import { type Check, codeOf, fail, ok, warn } from "./check.js";

/** The first kernel with openat2(2). */
const KERNEL_MIN = [5, 6] as const;

/** Checks the kernel on which replicas would run. */
export function kernelCheck(platform: NodeJS.Platform = process.platform, version = release()): Check {
  return {
    name: "kernel",
    async run() {
      const seen = `${platform} ${version}`;
      if (platform !== "linux") {
        return fail(seen, "Replicas run on Linux; this machine can only be a client.");
      }
      const [major = 0, minor = 0] = version.split(".").map((part) => Number.parseInt(part, 10));
      const old = major < KERNEL_MIN[0] || (major === KERNEL_MIN[0] && minor < KERNEL_MIN[1]);
      return old
        ? warn(seen, "Without openat2 (Linux 5.6) every path is walked name by name, which is safe (I12) but slower.")
        : ok(seen, "Paths are resolved beneath the root by one openat2 call, so no symlink leads outside (I12).");
    },
  };
}

/** The oldest glibc that supports both Node 24 and the system calls that a replica makes itself. */
const GLIBC_MIN = "2.28";

function glibcVersion(): string | undefined {
  // Otherwise `getReport` would make reverse DNS lookups for the sockets of this process.
  Object.assign(process.report, { excludeNetwork: true });
  return (process.report.getReport() as { header: { glibcVersionRuntime?: string } }).header.glibcVersionRuntime;
}

/** Checks the C library that replicas would load. */
export const libcCheck = (versionOf = glibcVersion): Check => ({
  name: "c-library",
  async run() {
    const version = versionOf();
    return version && version.localeCompare(GLIBC_MIN, "en", { numeric: true }) >= 0
      ? ok(`glibc ${version}`, "It has all functions that replicas call.")
      : fail(
          version ? `glibc ${version}` : "no glibc",
          `Replicas need glibc ${GLIBC_MIN} or newer; here, run them in a container.`,
        );
  },
});

/**
 * Checks access to what a replica opens at startup: the files in /proc that identify its process, and `.safefile` if
 * that exists.
 */
export const replicaStart: Check = {
  name: "replica-start",
  async run({ volume }) {
    for (const file of ["sys/kernel/random/boot_id", "self/status", "self/stat", "self/ns/pid"]) {
      const code = await codeOf(access(`/proc/${file}`, constants.R_OK));
      if (code !== "no error")
        return fail(`/proc/${file}: ${code}`, "Replicas do not start without it; mount all of /proc.");
    }
    const store = await lstat(`${volume}/.safefile`).catch(() => undefined);
    if (!store) return ok("there is no .safefile yet", "The first replica makes it.");
    if (!store.isDirectory())
      return fail(".safefile is no directory", "Replicas refuse a link or a file of that name.");
    const code = await codeOf(access(`${volume}/.safefile`, constants.R_OK | constants.W_OK | constants.X_OK));
    return code === "no error"
      ? ok("this user may use .safefile", "A replica of this user can open the volume.")
      : fail(
          `.safefile of user ${store.uid}: ${code}`,
          "A replica of this user would not start; run it, and doctor, as the owner.",
        );
  },
};

/** Checks that an open directory can be named through /proc. */
export const procFd: Check = {
  name: "proc-self-fd",
  async run(scratch) {
    const { disk } = scratch;
    await scratch.subdirectory(this.name);
    const dir = scratch.at(this.name);
    await using handle = await disk.open(dir, "r");
    const through = `/proc/self/fd/${handle.fd}`;
    const written = await codeOf(disk.writeFile(`${through}/name`, "through"));
    if (written !== "no error") {
      return fail(`${through}: ${written}`, "Replicas name files below open directories through /proc; mount it.");
    }
    const target = await readlink(through);
    const content = await readFile(scratch.at(this.name, "name"), "utf8");
    return target === (await realpath(dir)) && content === "through"
      ? ok(
          "a file was written below an open directory",
          "Replicas hold a directory open while they work in it, whatever is renamed meanwhile (I12).",
        )
      : fail(`${through} leads to ${target}`, "Replicas could not hold on to a directory while they work in it (I12).");
  },
};
