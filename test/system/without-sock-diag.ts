/** Runs the program of its arguments under a filter of seccomp(2) that refuses sockets of sock_diag, as gVisor does. */
import assert from "node:assert/strict";
import koffi from "koffi";

const prctl = koffi.load("libc.so.6").func("int prctl(int option, ulong a, void *b, ulong c, ulong d)");
const [LOAD, JUMP_IF_EQUAL, RETURN] = [0x20, 0x15, 0x06];
const SYS_SOCKET = process.arch === "arm64" ? 198 : 41;
const [AF_NETLINK, NETLINK_SOCK_DIAG, EPROTONOSUPPORT] = [16, 4, 93];
/** Each has an operation, how many rules to skip if its comparison fails, and a value. */
const RULES = [
  [LOAD, 0, 0],
  [JUMP_IF_EQUAL, 5, SYS_SOCKET],
  [LOAD, 0, 16],
  [JUMP_IF_EQUAL, 3, AF_NETLINK],
  [LOAD, 0, 32],
  [JUMP_IF_EQUAL, 1, NETLINK_SOCK_DIAG],
  [RETURN, 0, 0x5_0000 | EPROTONOSUPPORT],
  [RETURN, 0, 0x7fff_0000],
] as const;

const filter = new Uint32Array(new ArrayBuffer(8 * RULES.length));
filter.set(RULES.flatMap(([operation, skipped, value]) => [operation | (skipped << 24), value]));
const program = new BigUint64Array([BigInt(RULES.length), koffi.address(filter)]);
// PR_SET_NO_NEW_PRIVS, then PR_SET_SECCOMP with SECCOMP_MODE_FILTER
assert.deepEqual([prctl(38, 1, null, 0, 0), prctl(22, 2, program, 0, 0)], [0, 0]);
process.execve!(process.argv[2]!, process.argv.slice(2), process.env);
