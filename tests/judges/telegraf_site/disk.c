/* Preloaded into each member: counts syncs, and makes the disk slow on demand. $SITE_DISK is a file with the struct. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static struct {
    _Atomic uint64_t syncs, sync_us, bytes_per_us;
} unused, *disk = &unused;

__attribute__((constructor)) static void begin(void)
{
    const int fd = getenv("SITE_DISK") ? open(getenv("SITE_DISK"), O_RDWR) : -1;
    if (fd < 0)
        return;
    disk = mmap(NULL, sizeof *disk, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
}

static void pause_for(uint64_t us)
{
    nanosleep(&(struct timespec){ us / 1000000, us % 1000000 * 1000 }, NULL);
}

static void before_sync(void)
{
    disk->syncs++;
    if (disk->sync_us)
        pause_for(disk->sync_us);
}

static void before_write(int fd, size_t n)
{
    const uint64_t rate = disk->bytes_per_us;
    struct stat st;
    if (rate && fd > STDERR_FILENO && fstat(fd, &st) == 0 && S_ISREG(st.st_mode))
        pause_for(n / rate);
}

#define WRAP(type, name, before, parameters, arguments) \
    type name parameters \
    { \
        static type(*real) parameters; \
        if (!real) \
            real = dlsym(RTLD_NEXT, #name); \
        before; \
        return real arguments; \
    }

WRAP(int, fsync, before_sync(), (int fd), (fd))
WRAP(int, fdatasync, before_sync(), (int fd), (fd))
WRAP(ssize_t, write, before_write(fd, n), (int fd, const void *p, size_t n), (fd, p, n))
WRAP(ssize_t, pwrite64, before_write(fd, n), (int fd, const void *p, size_t n, off64_t at), (fd, p, n, at))
