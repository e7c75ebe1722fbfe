/**
 * Every errno of Linux (asm-generic/errno.h, as on x64 and arm64), grouped by what it means for the file that a call
 * reads or changes. The numbers are needed because libuv does not name all of them: Node reports EDQUOT, a used-up
 * quota, as "Unknown system error -122".
 */
const ERRNOS = {
  /** No space or no inodes are left. */
  full: { ENOSPC: 28 },
  /** A quota is used up. */
  quota: { EDQUOT: 122 },
  /** The file system is read-only. */
  readOnly: { EROFS: 30 },
  /** The user that the service runs as lacks a right, or the file is immutable. */
  denied: { EPERM: 1, EACCES: 13 },
  /** The key of an encrypted directory is missing, expired or revoked. */
  encrypted: { ENOKEY: 126, EKEYEXPIRED: 127, EKEYREVOKED: 128, EKEYREJECTED: 129 },
  /** The device or the file system is damaged or gone. */
  damaged: {
    EIO: 5,
    ENXIO: 6,
    ENODEV: 19,
    EIDRM: 43,
    EBADMSG: 74,
    EUCLEAN: 117,
    EREMOTEIO: 121,
    ENOMEDIUM: 123,
    EMEDIUMTYPE: 124,
    EOWNERDEAD: 130,
    ENOTRECOVERABLE: 131,
    EHWPOISON: 133,
  },
  /** The file server behind a mount does not answer, or has dropped this client's state. */
  disconnected: {
    EPIPE: 32,
    ETIME: 62,
    ENONET: 64,
    ENOLINK: 67,
    ECOMM: 70,
    EPROTO: 71,
    EREMCHG: 78,
    EADDRINUSE: 98,
    EADDRNOTAVAIL: 99,
    ENETDOWN: 100,
    ENETUNREACH: 101,
    ENETRESET: 102,
    ECONNABORTED: 103,
    ECONNRESET: 104,
    EISCONN: 106,
    ENOTCONN: 107,
    ESHUTDOWN: 108,
    ETIMEDOUT: 110,
    ECONNREFUSED: 111,
    EHOSTDOWN: 112,
    EHOSTUNREACH: 113,
    ESTALE: 116,
    ECANCELED: 125,
    ERFKILL: 132,
  },
  /** Another process uses the file or directory at the moment. */
  busy: {
    EINTR: 4,
    EAGAIN: 11,
    EBUSY: 16,
    ETXTBSY: 26,
    EDEADLK: 35,
    ENOLCK: 37,
    ERESTART: 85,
    EALREADY: 114,
    EINPROGRESS: 115,
  },
  /** The replica's host has run out of file descriptors or memory. */
  exhausted: { ENOMEM: 12, ENFILE: 23, EMFILE: 24, EXFULL: 54, ENOSR: 63, EUSERS: 87, ENOBUFS: 105, ETOOMANYREFS: 109 },
  /** Source and target of a rename lie on different mounts, subvolumes, quota projects or overlay layers. */
  elsewhere: { EXDEV: 18, EREMOTE: 66, EMULTIHOP: 72 },
  /** The file system does not allow this name. */
  name: { ENAMETOOLONG: 36, ENOTUNIQ: 76, EILSEQ: 84 },
  /** The file system does not allow files of this size. */
  size: { EFBIG: 27, EOVERFLOW: 75 },
  /** The file or directory has as many links as the file system allows. */
  links: { EMLINK: 31 },
  /** The extended attributes are larger than the file system allows. */
  attributes: { E2BIG: 7, ERANGE: 34 },
  /** The path changed during the call: another program modifies it directly, bypassing the service. */
  changed: { ENOENT: 2, ESRCH: 3, EEXIST: 17, ENOTDIR: 20, EISDIR: 21, ENOTEMPTY: 39, ELOOP: 40, ENODATA: 61 },
  /** The file system does not support the call, or the errno has nothing to do with files. */
  unsupported: {
    ENOEXEC: 8,
    EBADF: 9,
    ECHILD: 10,
    EFAULT: 14,
    ENOTBLK: 15,
    EINVAL: 22,
    ENOTTY: 25,
    ESPIPE: 29,
    EDOM: 33,
    ENOSYS: 38,
    ENOMSG: 42,
    ECHRNG: 44,
    EL2NSYNC: 45,
    EL3HLT: 46,
    EL3RST: 47,
    ELNRNG: 48,
    EUNATCH: 49,
    ENOCSI: 50,
    EL2HLT: 51,
    EBADE: 52,
    EBADR: 53,
    ENOANO: 55,
    EBADRQC: 56,
    EBADSLT: 57,
    EBFONT: 59,
    ENOSTR: 60,
    ENOPKG: 65,
    EADV: 68,
    ESRMNT: 69,
    EDOTDOT: 73,
    EBADFD: 77,
    ELIBACC: 79,
    ELIBBAD: 80,
    ELIBSCN: 81,
    ELIBMAX: 82,
    ELIBEXEC: 83,
    ESTRPIPE: 86,
    ENOTSOCK: 88,
    EDESTADDRREQ: 89,
    EMSGSIZE: 90,
    EPROTOTYPE: 91,
    ENOPROTOOPT: 92,
    EPROTONOSUPPORT: 93,
    ESOCKTNOSUPPORT: 94,
    EOPNOTSUPP: 95,
    EPFNOSUPPORT: 96,
    EAFNOSUPPORT: 97,
    ENOTNAM: 118,
    ENAVAIL: 119,
    EISNAM: 120,
  },
} as const satisfies Record<string, Record<string, number>>;

export type Meaning = keyof typeof ERRNOS;

const MEANINGS = new Map<string, Meaning>();
const NAMES = new Map<number, string>();
for (const [meaning, names] of Object.entries(ERRNOS))
  for (const [name, number] of Object.entries(names)) {
    MEANINGS.set(name, meaning as Meaning);
    NAMES.set(number, name);
  }
// Node's name for EOPNOTSUPP, which has the same number.
MEANINGS.set("ENOTSUP", "unsupported");

const UNNAMED = /^Unknown system error -(\d+)$/;

/** Names the errno in Node's "Unknown system error -122"; returns any other code unchanged. */
export function errnoName(code: string): string {
  const number = UNNAMED.exec(code)?.[1];
  return (number && NAMES.get(Number(number))) ?? code;
}

/** What an errno means for the file; undefined for other codes. An errno of a newer kernel counts as `unsupported`. */
export const meaningOf = (code: string): Meaning | undefined =>
  MEANINGS.get(errnoName(code)) ?? (UNNAMED.test(code) ? "unsupported" : undefined);

/** Whether `code` says that the volume accepts no new data but can still be read (I11). */
export const isRefusal = (code: string | undefined): boolean =>
  ["full", "quota", "readOnly"].includes(meaningOf(code ?? "") ?? "");
