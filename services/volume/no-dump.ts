/** The inode flag "no dump" (chattr +d), with which backup programs are told to leave a file out. */
import { callInPool, libc } from "./native.js";
import { unless } from "./volume.js";

const getFlags = libc.func("int ioctl(int fd, unsigned long request, _Out_ uint8_t *flags)");
const setFlags = libc.func("int ioctl(int fd, unsigned long request, const uint8_t *flags)");
const FS_IOC_GETFLAGS = 0x80086601;
const FS_IOC_SETFLAGS = 0x40086602;
const FS_NODUMP_FL = 0x40;

/** Sets the flag, unless the file system shows it without letting this process set it. */
export async function setNoDump(fd: number): Promise<void> {
  const flags = Buffer.alloc(8);
  const set = async () => {
    await callInPool(getFlags, fd, FS_IOC_GETFLAGS, flags);
    flags.writeInt32LE(flags.readInt32LE(0) | FS_NODUMP_FL);
    await callInPool(setFlags, fd, FS_IOC_SETFLAGS, flags);
  };
  await unless(["ENOTTY", "ENOTSUP", "EOPNOTSUPP", "EPERM"], set());
}
