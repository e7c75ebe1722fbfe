/**
 * Asks the kernel which user owns the other end of a TCP connection within this host, by sock_diag(7). That is one
 * look-up in a hash table, whereas `/proc/net/tcp` prints all sockets of the host, and may skip some while they change.
 */
import { closeSync, readFileSync, readSync, writeSync } from "node:fs";
import { isIPv6, type Socket } from "node:net";
import { lastError, libc } from "./native.js";

const socket = libc.func("int socket(int domain, int type, int protocol)");
const inetPton = libc.func("int inet_pton(int family, const char *text, _Out_ uint8_t *bytes)");

const AF_INET = 2;
const AF_INET6 = 10;
const AF_NETLINK = 16;
/** SOCK_DGRAM, SOCK_NONBLOCK and SOCK_CLOEXEC. The kernel answers during the write, so the read never has to wait. */
const SOCKET_TYPE = 2 | 0o4000 | 0o2000000;
const NETLINK_SOCK_DIAG = 4;
const SOCK_DIAG_BY_FAMILY = 20;
const NLM_F_REQUEST = 1;
const IPPROTO_TCP = 6;
const TCP_LISTEN = 10;
const LOOPBACK_INTERFACE = 1;
const ANSWER_BYTES_MAX = 1024;

export type Ends = Pick<Socket, "localAddress" | "localPort" | "remoteAddress" | "remotePort">;

/** The user id that owns the remote end of a connection. Throws an error that says why if the kernel cannot tell. */
export function remoteOwnerOf(ends: Ends): number {
  // After the netlink header of 16 bytes comes `inet_diag_msg`, or the negative errno.
  const answer = ask(questionFor(ends));
  if (answer.readUInt16LE(4) !== SOCK_DIAG_BY_FAMILY)
    throw new Error(`sock_diag finds no such socket on this host, with errno ${-answer.readInt32LE(16)}`);
  const [state, uid, inode] = [answer[17], answer.readUInt32LE(80), answer.readUInt32LE(84)];
  // A socket that its program has closed has no inode, and may show the user 0. If it is gone, the kernel answers with
  // any listener on its port.
  if (inode === 0 || state === TCP_LISTEN) throw new Error("the caller has closed its socket");
  if (isUnmapped(uid)) throw new Error("the caller's user is unknown in the replica's user namespace");
  return uid;
}

/** A netlink header and `inet_diag_req_v2`. The source is the remote end, since the question is about its socket. */
function questionFor({ localAddress, localPort, remoteAddress, remotePort }: Ends): Buffer {
  if (!localAddress || !localPort || !remoteAddress || !remotePort) throw new Error("the connection has ended");
  const family = isIPv6(localAddress) ? AF_INET6 : AF_INET;
  const question = Buffer.alloc(72);
  question.writeUInt32LE(question.length, 0);
  question.writeUInt16LE(SOCK_DIAG_BY_FAMILY, 4);
  question.writeUInt16LE(NLM_F_REQUEST, 6);
  question.set([family, IPPROTO_TCP], 16);
  question.writeUInt16BE(remotePort, 24);
  question.writeUInt16BE(localPort, 26);
  inetPton(family, remoteAddress, question.subarray(28, 44));
  inetPton(family, localAddress, question.subarray(44, 60));
  question.writeUInt32LE(LOOPBACK_INTERFACE, 60);
  // INET_DIAG_NOCOOKIE
  return question.fill(0xff, 64);
}

function ask(question: Buffer): Buffer {
  const fd: number = socket(AF_NETLINK, SOCKET_TYPE, NETLINK_SOCK_DIAG);
  if (fd < 0) throw lastError("socket of sock_diag");
  try {
    writeSync(fd, question);
    const answer = Buffer.alloc(ANSWER_BYTES_MAX);
    return answer.subarray(0, readSync(fd, answer));
  } finally {
    closeSync(fd);
  }
}

/** In a user namespace, all users without a mapping show as one id, which may also be that of this process. */
function isUnmapped(uid: number): boolean {
  if (uid === 0 || /^\s*0\s+0\s+4294967295$/m.test(readFileSync("/proc/self/uid_map", "latin1"))) return false;
  return uid === Number(readFileSync("/proc/sys/kernel/overflowuid", "latin1"));
}
