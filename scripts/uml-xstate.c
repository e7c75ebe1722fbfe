// Lets User-mode Linux 6.1 start on a processor with AMX. It sets the floating-point registers of its processes from a
// buffer of a fixed size, and the host's kernel refuses a buffer that is smaller than the processor's XSAVE area. This
// preloaded library pads the buffer with zeros. The missing part holds only AMX registers, which no test uses.
#define _GNU_SOURCE
#include <cpuid.h>
#include <dlfcn.h>
#include <elf.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/uio.h>

static long (*real_ptrace)(int, int, void *, void *);
static char area[1 << 16];
static unsigned area_bytes;

__attribute__((constructor)) static void start(void) {
  unsigned unused[3];
  real_ptrace = dlsym(RTLD_NEXT, "ptrace");
  __get_cpuid_count(0xd, 0, &unused[0], &area_bytes, &unused[1], &unused[2]);
}

long ptrace(int request, int pid, void *address, void *data) {
  const struct iovec *given = data;
  if (request != PTRACE_SETREGSET || (long)address != NT_X86_XSTATE || given->iov_len >= area_bytes)
    return real_ptrace(request, pid, address, data);
  struct iovec padded = {memcpy(area, given->iov_base, given->iov_len), area_bytes};
  return real_ptrace(request, pid, address, &padded);
}
