import { readFile, realpath } from "node:fs/promises";
import { type Check, type Finding, fail, ok, warn } from "./check.js";

/** A line of /proc/self/mountinfo, see proc_pid_mountinfo(5). */
export interface Mount {
  readonly point: string;
  readonly type: string;
  readonly source: string;
  /** The options of the mount and those of the file system. */
  readonly options: readonly string[];
}

const IN_MEMORY = new Set(["tmpfs", "ramfs"]);
/** File systems on which the commit protocol is tested, including power cuts. */
const TESTED = new Set(["ext4", "xfs", "btrfs"]);
/** Shared file systems that are tested with replicas on several hosts, using default mount options. */
const TESTED_SHARED = new Set(["fuse.glusterfs", "fuse.ceph-fuse"]);
/** Other local (single-host) file systems. */
const LOCAL = new Set(["ext2", "ext3", "zfs", "f2fs", "bcachefs", "jfs", "reiserfs", "nilfs2"]);
/** Mount options that break Safefile's guarantees, each with the text of its warning. */
const RISKS: readonly (readonly [RegExp, string])[] = [
  [/^soft$/, "soft: a call may fail although the server carries it out later"],
  [/^softerr$/, "softerr: a call may fail although the server carries it out later"],
  [/^nolock$/, "nolock: locks of other programs do not reach other hosts"],
  [/^local_lock=(?!none$)/, "local_lock: locks of other programs do not reach other hosts"],
  [/^nocto$/, "nocto: other hosts' changes show late"],
  [/^softreval$/, "softreval: while the server is away, names and times come from an old cache"],
  [/^nowsync$/, "nowsync: a name may be lost although the call that made it succeeded"],
  [/^data=writeback$/, "data=writeback: after a power cut files may hold old blocks"],
  [/^(nobarrier|barrier=0)$/, "nobarrier: synced data may be lost in a power cut"],
  [/^nojournal_checksum$/, "nojournal_checksum: a damaged file system journal is replayed as it is"],
];

interface Advice {
  readonly type: RegExp;
  /**
   * The mount options that are recommended if several hosts share the volume. `set` matches the mount options that
   * already satisfy a recommendation, which is then not shown.
   */
  readonly options: readonly { readonly option: string; readonly set?: RegExp; readonly why: string }[];
  /** Further advice. */
  readonly more?: string;
}

/**
 * Advice by file system type. Its sources are nfs(5), mount.ceph(8), mount.glusterfs(8) and the description of
 * ceph-fuse's settings.
 */
const ADVICE: readonly Advice[] = [
  {
    type: /^nfs/,
    options: [
      { option: "vers=4.1 or newer", set: /^vers=4\.[1-9]/, why: "it has sessions" },
      {
        option: "lookupcache=none",
        set: /^lookupcache=none$/,
        why: "names that other hosts make or remove show at once",
      },
      { option: "actimeo=1", set: /^(noac|acdirmax=[01])$/, why: "other hosts' changes show within a second" },
    ],
    more: "If other programs on this host keep files open, give the replica a mount of its own with nosharecache: an NFS client does not replace an open file atomically. This host cannot see whether the server exports it async, which loses synced data: check that it says sync. A change does not keep a file's NFSv4 ACL: guard such files by the ACL of their directory.",
  },
  {
    type: /^ceph$/,
    options: [
      { option: "wsync", set: /^wsync$/, why: "a name is on the server when the call returns" },
      {
        option: "recover_session=clean",
        set: /^recover_session=clean$/,
        why: "the mount works again after the cluster has shut this host out",
      },
    ],
  },
  {
    type: /^fuse\.glusterfs$/,
    options: [],
    more: "Other programs on this host may read a file for up to a second after another host has replaced it; with attribute-timeout=0 and entry-timeout=0 they see the new one at once.",
  },
];

export function mountCheck(read: () => Promise<string> = () => readFile("/proc/self/mountinfo", "utf8")): Check {
  return {
    name: "mount",
    async run({ volume }) {
      const mount = mountOf(await realpath(volume), parseMounts(await read()));
      if (mount === undefined)
        return warn("not found in /proc/self/mountinfo", "The type of the file system is not known.");
      return judge(mount);
    },
  };
}

/** Says what a mount means for Safefile. */
export function judge({ point, type, source, options }: Mount): Finding {
  const seen = `${type} from ${source} at ${point} (${options.join(",")})`;
  if (options.includes("ro")) return fail(seen, "The volume is read-only: the service can read and nothing else.");
  if (IN_MEMORY.has(type)) {
    return warn(seen, "The files are in memory: fine for a trial, but a restart of this host loses them (I1).");
  }
  const risks = RISKS.filter(([pattern]) => options.some((option) => pattern.test(option))).map(([, risk]) => risk);
  const change = risks.length > 0 ? [`Change the mount options: ${risks.join("; ")}.`] : [];
  // NFS 4.2 is tested, so it does not get the "not tested" sentence below. It still ends with a warning, the text in
  // ADVICE, because this host cannot see whether the server exports with `sync`.
  const isTestedNfs = type === "nfs4" && options.includes("vers=4.2");
  if (type === "overlay")
    change.push("An overlay copies files on their first change; use a directory of a real file system.");
  else if (!TESTED.has(type) && !TESTED_SHARED.has(type) && !LOCAL.has(type) && !isTestedNfs)
    change.push("The commit protocol is not tested on this type: trust the checks here, not the name.");
  const advice = adviceFor(type, options).join(" ");
  if (TESTED_SHARED.has(type) && change.length === 0)
    return ok(seen, `Replicas of several hosts are tested on this type. ${advice}`.trim());
  if (advice) change.push(advice);
  if (change.length > 0) return warn(seen, change.join(" "));
  return ok(
    seen,
    TESTED.has(type)
      ? "The commit protocol is tested on this type."
      : "The commit protocol is not tested on this type, but no problem is known.",
  );
}

/** Sentences about the mount options that help on this type and are not set. */
function adviceFor(type: string, set: readonly string[]): string[] {
  const advice = ADVICE.find((each) => each.type.test(type));
  if (!advice) return [];
  const missing = advice.options.filter((each) => !set.some((option) => each.set?.test(option)));
  const wanted = missing.map(({ option, why }) => `${option} (${why})`).join(", ");
  const options = wanted && `Where replicas on several hosts share it, mount it with ${wanted}.`;
  return [options, advice.more ?? ""].filter((sentence) => sentence !== "");
}

export function parseMounts(text: string): Mount[] {
  const mounts: Mount[] = [];
  for (const line of text.split("\n")) {
    const fields = line.split(" ");
    // A lone hyphen ends the optional fields.
    const rest = fields.indexOf("-", 6);
    if (rest < 0) continue;
    const [type, source, superOptions] = fields.slice(rest + 1);
    const options = [...(fields[5] ?? "").split(","), ...(superOptions ?? "").split(",")].filter((name) => name !== "");
    mounts.push({
      point: unescaped(fields[4] ?? ""),
      type: type ?? "",
      source: unescaped(source ?? ""),
      options: [...new Set(options)],
    });
  }
  return mounts;
}

/** Finds the mount that contains `dir`. The longest mount point wins. Among mounts at the same point, the last wins. */
export function mountOf(dir: string, mounts: readonly Mount[]): Mount | undefined {
  const around = mounts.filter(({ point }) => dir === point || dir.startsWith(point === "/" ? "/" : `${point}/`));
  return around.reduce<Mount | undefined>(
    (best, mount) => (best === undefined || mount.point.length >= best.point.length ? mount : best),
    undefined,
  );
}

/** mountinfo writes spaces and the like as a backslash and three octal digits. */
function unescaped(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
