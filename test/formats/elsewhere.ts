const BOOT = "cat /proc/sys/kernel/random/uuid > boot && mount --bind boot /proc/sys/kernel/random/boot_id";

/** For `under` of a replica, as root: a boot id of its own, so that the next replica finds that the host has restarted. */
export const IN_ANOTHER_BOOT = ["unshare", "--mount", "sh", "-c", `${BOOT} && exec "$@"`, "sh"];

/** The same, with a host name that no machine has. */
export const ON_ANOTHER_HOST = [
  "unshare",
  "--uts",
  "sh",
  "-c",
  'hostname fixture && exec "$@"',
  "sh",
  ...IN_ANOTHER_BOOT,
];
