/* A preloaded library: positioned writes and syncs block while the file named by DISK_STALLED_WHILE exists. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

#define STALLING(type, name, parameters, ...)                                  \
  type name parameters {                                                       \
    const char *flag = getenv("DISK_STALLED_WHILE");                           \
    while (flag != nullptr && access(flag, F_OK) == 0) poll(nullptr, 0, 10);   \
    return ((type(*) parameters)dlsym(RTLD_NEXT, #name))(__VA_ARGS__);         \
  }

STALLING(int, fsync, (int file), file)
STALLING(int, fdatasync, (int file), file)
STALLING(ssize_t, pwrite64, (int file, const void *data, size_t size, off64_t offset), file, data, size, offset)
STALLING(ssize_t, pwritev64, (int file, const struct iovec *data, int count, off64_t offset), file, data, count, offset)
