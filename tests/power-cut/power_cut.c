// A disk for one directory of a glibc process, which keeps only what was synced. Load it with LD_PRELOAD.
//
//   POWER_CUT_DIRECTORY  the directory, as an absolute path without links. It has no subdirectories
//   POWER_CUT_DISK       where the disk is kept. If it does not exist yet, the present files count as synced
//   POWER_CUT_FAULT      a file that is read at each step: `slow MILLISECONDS`, `hang` or `full` for syncs,
//                        `kill COUNT` to kill the process after so many more steps, or nothing
//
// The fault `unwritten` is like `full`, but later syncs of the same file succeed without storing anything, until a
// process drops the file's cached pages. ext4 can do that to reserved space. With `unwritten fatal`, the process is
// also killed in the sync that fails.
//
// A step creates, changes, syncs, renames or removes a file in the directory, or syncs the directory.
//
// The process uses its files as always, so they are its page cache, which survives a kill. A sync of a file copies the
// changed bytes to DISK/contents, and a sync of the directory links their names in DISK/synced. To cut the power, kill
// the process, replace the directory by DISK/synced, and remove DISK.
//
// A way of writing that is not replaced here, such as a mapping, never reaches the disk. So it cannot make a test pass.

#define _GNU_SOURCE // NOLINT(bugprone-reserved-identifier): glibc asks for this name.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
    FILE_COUNT_MAX = 64,
    NAME_SIZE_BYTES = 64,
    CHUNK_SIZE_BYTES = 64 * 1024,
    HANG_POLL_MICROSECONDS = 10 * 1000,
};
#define END INT64_MAX

// A file, and the range that has changed since its last sync.
struct file {
    // The inode and its time of birth, because inodes are used again. It is also the name in DISK/contents.
    char id[NAME_SIZE_BYTES];
    off_t from, to;
};

static const char *directory;
static const char *fault_path;
static int contents = -1, synced = -1, unwritten = -1;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct file files[FILE_COUNT_MAX];
static size_t file_count;

// A disk that does not work must not look like a fault of the process.
static void require(bool is_done, const char *what) {
    if (!is_done) {
        (void)fprintf(stderr, "power-cut: %s: %m\n", what);
        abort();
    }
}

static off_t lower(off_t a, off_t b) { return a < b ? a : b; }

static void descriptor_path(int fd, char path[NAME_SIZE_BYTES]) {
    (void)snprintf(path, NAME_SIZE_BYTES, "/proc/self/fd/%d", fd);
}

// Returns what follows the directory in the path of the descriptor: nothing, `/`, or -1 if it is elsewhere.
static int place_of(int fd) {
    char link[NAME_SIZE_BYTES];
    char path[PATH_MAX] = {0};
    descriptor_path(fd, link);
    size_t size = strlen(directory);
    bool is_inside = readlink(link, path, sizeof path - 1) > 0 && strncmp(path, directory, size) == 0;
    return is_inside ? path[size] : -1;
}

static bool is_in_directory(const char *path) {
    int error = errno;
    int fd = directory == NULL ? -1 : openat(AT_FDCWD, path, O_PATH | O_CLOEXEC);
    bool is_inside = fd >= 0 && place_of(fd) == '/';
    if (fd >= 0) {
        close(fd);
    }
    errno = error;
    return is_inside;
}

static void read_fault(char fault[NAME_SIZE_BYTES]) {
    int fd = fault_path == NULL ? -1 : openat(AT_FDCWD, fault_path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        require(read(fd, fault, NAME_SIZE_BYTES - 1) >= 0, "reading the fault");
        close(fd);
    }
}

// Kills the process if this was its last step.
static void end_step(const char *what) {
    static atomic_ulong step_count;
    int error = errno;
    char fault[NAME_SIZE_BYTES] = {0};
    read_fault(fault);
    if (strncmp(fault, "kill ", strlen("kill ")) == 0 && ++step_count >= strtoul(fault + strlen("kill "), NULL, 10)) {
        (void)fprintf(stderr, "power-cut: killed after %s\n", what);
        (void)raise(SIGKILL);
    }
    errno = error;
}

static bool identify(int at, const char *name, char id[NAME_SIZE_BYTES]) {
    struct statx status = {0};
    if (statx(at, name, AT_EMPTY_PATH, STATX_TYPE | STATX_INO | STATX_BTIME, &status) != 0 ||
        !S_ISREG(status.stx_mode)) {
        return false;
    }
    (void)snprintf(id, NAME_SIZE_BYTES, "%llu-%lld.%u", status.stx_ino, status.stx_btime.tv_sec,
                   status.stx_btime.tv_nsec);
    return true;
}

// Returns the file with the mutex locked, or NULL if it is not in the directory. A file that is not in the table counts
// as changed everywhere: an earlier process may have written to it.
static struct file *lock_file(int fd) {
    struct file new_file = {.from = 0, .to = END};
    if (directory == NULL || !identify(fd, "", new_file.id) || place_of(fd) != '/') {
        return NULL;
    }
    pthread_mutex_lock(&mutex);
    for (size_t index = 0; index < FILE_COUNT_MAX; index++) {
        if (strcmp(files[index].id, new_file.id) == 0) {
            return &files[index];
        }
    }
    struct file *oldest = &files[file_count++ % FILE_COUNT_MAX];
    *oldest = new_file;
    return oldest;
}

// Notes a change of `size` bytes. They end at the descriptor's position if `from` is negative.
static void note(int fd, off_t from, off_t size) {
    int error = errno;
    struct file *file = size > 0 ? lock_file(fd) : NULL;
    if (file != NULL) {
        from = from < 0 ? lseek(fd, 0, SEEK_CUR) - size : from;
        off_t to = from + lower(size, END - from);
        file->from = lower(file->from, from);
        file->to = file->to > to ? file->to : to;
        pthread_mutex_unlock(&mutex);
        end_step("a write");
    }
    errno = error;
}

static int open_content(const char *id) {
    int content = openat(contents, id, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    require(content >= 0, "opening a file of the disk");
    return content;
}

static void copy_changes(int fd, const struct file *file) {
    static char chunk[CHUNK_SIZE_BYTES];
    char path[NAME_SIZE_BYTES];
    descriptor_path(fd, path);
    // The process may have opened it only for writing.
    int source = openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
    require(source >= 0, "opening a file to copy it");
    // Pages that are read ahead would count as data.
    (void)posix_fadvise(source, 0, 0, POSIX_FADV_RANDOM);
    int content = open_content(file->id);
    off_t old_size = lseek(content, 0, SEEK_END);
    for (off_t at = file->from; at < file->to;) {
        // Reserved space is a hole. Beyond the old size, it need not be copied.
        at = at < old_size ? at : lseek(source, at, SEEK_DATA);
        if (at < 0 || at >= file->to) {
            require(at >= 0 || errno == ENXIO, "skipping a hole");
            break;
        }
        ssize_t size = pread(source, chunk, (size_t)lower(sizeof chunk, file->to - at), at);
        require(size >= 0 && syscall(SYS_pwrite64, content, chunk, size, at) == size, "copying a file");
        at = size == 0 ? END : at + size;
    }
    require(syscall(SYS_ftruncate, content, lseek(source, 0, SEEK_END)) == 0, "setting the size of a file");
    close(source);
    close(content);
}

// Like Linux, it forgets the changes also if they were not stored. A second sync does not bring them back.
static void sync_file(int fd, bool is_stored) {
    struct file *file = lock_file(fd);
    if (file != NULL) {
        if (is_stored && faccessat(unwritten, file->id, F_OK, 0) != 0) {
            copy_changes(fd, file);
        }
        file->from = END;
        file->to = 0;
        pthread_mutex_unlock(&mutex);
    }
}

static void for_each_name(int at, const char *path, void (*visit)(int parent, const char *name)) {
    int fd = openat(at, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *listing = fd < 0 ? NULL : fdopendir(fd);
    if (listing == NULL) {
        return;
    }
    for (struct dirent *entry = readdir(listing); entry != NULL; entry = readdir(listing)) {
        visit(fd, entry->d_name);
    }
    closedir(listing);
}

static void store_content(int parent, const char *name) {
    int fd = openat(parent, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0) {
        sync_file(fd, true);
        close(fd);
    }
}

// A file that was never synced is empty.
static void store_name(int parent, const char *name) {
    char id[NAME_SIZE_BYTES];
    if (identify(parent, name, id)) {
        close(open_content(id));
        (void)unlinkat(contents, "link", 0);
        require(linkat(contents, id, contents, "link", 0) == 0 && renameat(contents, "link", synced, name) == 0,
                "storing a name");
    }
}

static void drop_name_if_removed(int parent, const char *name) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    if (access(path, F_OK) != 0) {
        (void)unlinkat(parent, name, 0);
    }
}

static void sync_names(void) {
    pthread_mutex_lock(&mutex);
    for_each_name(AT_FDCWD, directory, store_name);
    for_each_name(synced, ".", drop_name_if_removed);
    pthread_mutex_unlock(&mutex);
}

// The mark is a file in DISK/unwritten, because the page cache outlives the process.
static void mark_unwritten(int fd) {
    char id[NAME_SIZE_BYTES];
    if (identify(fd, "", id)) {
        int mark = openat(unwritten, id, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
        require(mark >= 0, "marking a file as unwritten");
        close(mark);
    }
}

// Waits as long as the fault says. Returns whether the sync works.
static bool pass_fault(int fd) {
    for (;;) {
        char fault[NAME_SIZE_BYTES] = {0};
        read_fault(fault);
        if (strncmp(fault, "slow ", strlen("slow ")) == 0) {
            usleep((useconds_t)strtoul(fault + strlen("slow "), NULL, 10) * 1000);
        }
        if (strncmp(fault, "unwritten", strlen("unwritten")) == 0) {
            mark_unwritten(fd);
            if (strstr(fault, "fatal") != NULL) {
                (void)fputs("power-cut: killed in a failed sync\n", stderr);
                (void)raise(SIGKILL);
            }
            return false;
        }
        if (strncmp(fault, "hang", strlen("hang")) != 0) {
            return strncmp(fault, "full", strlen("full")) != 0;
        }
        usleep(HANG_POLL_MICROSECONDS);
    }
}

// The real sync comes first, so that a power cut can hit the time that it takes.
static int sync_with(long call, int fd) {
    int place = directory == NULL ? -1 : place_of(fd);
    if (place != '\0' && place != '/') {
        return (int)syscall(call, fd);
    }
    int error = ENOSPC;
    if (pass_fault(fd)) {
        error = syscall(call, fd) == 0 ? 0 : errno;
    }
    if (place == '/') {
        sync_file(fd, error == 0);
    } else if (error == 0) {
        sync_names();
    }
    end_step("a sync");
    errno = error;
    return error == 0 ? 0 : -1;
}

static int open_part(const char *disk, const char *name) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", disk, name);
    (void)mkdir(path, S_IRWXU);
    int fd = openat(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    require(fd >= 0, path);
    return fd;
}

__attribute__((constructor)) static void attach_disk(void) {
    const char *disk = getenv("POWER_CUT_DISK");
    const char *watched = getenv("POWER_CUT_DIRECTORY");
    if (disk == NULL || watched == NULL) {
        (void)fputs("power-cut: set POWER_CUT_DIRECTORY and POWER_CUT_DISK\n", stderr);
        abort();
    }
    bool is_new = mkdir(disk, S_IRWXU) == 0;
    contents = open_part(disk, "contents");
    synced = open_part(disk, "synced");
    unwritten = open_part(disk, "unwritten");
    fault_path = getenv("POWER_CUT_FAULT");
    directory = watched;
    if (is_new) {
        for_each_name(AT_FDCWD, directory, store_content);
        sync_names();
    }
}

// The functions of glibc that are replaced. On 64-bit systems, each has a second name.

int fsync(int fd) { return sync_with(SYS_fsync, fd); }

int fdatasync(int fd) { return sync_with(SYS_fdatasync, fd); }

ssize_t write(int fd, const void *bytes, size_t size) {
    ssize_t written = syscall(SYS_write, fd, bytes, size);
    note(fd, -1, written);
    return written;
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
    ssize_t written = syscall(SYS_writev, fd, parts, count);
    note(fd, -1, written);
    return written;
}

ssize_t pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    ssize_t written = syscall(SYS_pwrite64, fd, bytes, size, offset);
    note(fd, offset, written);
    return written;
}
ssize_t pwrite64(int fd, const void *bytes, size_t size, off_t offset) __attribute__((alias("pwrite")));

int ftruncate(int fd, off_t size) {
    int result = (int)syscall(SYS_ftruncate, fd, size);
    note(fd, size, result == 0 ? END : 0);
    return result;
}
int ftruncate64(int fd, off_t size) __attribute__((alias("ftruncate")));

int fallocate(int fd, int mode, off_t offset, off_t size) {
    int result = (int)syscall(SYS_fallocate, fd, mode, offset, size);
    note(fd, offset, result == 0 ? size : 0);
    return result;
}
int fallocate64(int fd, int mode, off_t offset, off_t size) __attribute__((alias("fallocate")));

int posix_fadvise(int fd, off_t offset, off_t size, int advice) {
    char id[NAME_SIZE_BYTES];
    if (advice == POSIX_FADV_DONTNEED && offset == 0 && size == 0 && identify(fd, "", id)) {
        (void)unlinkat(unwritten, id, 0);
    }
    return syscall(SYS_fadvise64, fd, offset, size, advice) == 0 ? 0 : errno;
}
int posix_fadvise64(int fd, off_t offset, off_t size, int advice) __attribute__((alias("posix_fadvise")));

int open(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    bool has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
    mode_t mode = has_mode ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    int fd = openat(AT_FDCWD, path, flags, mode);
    if (fd >= 0 && (flags & O_TRUNC) != 0) {
        note(fd, 0, END);
    } else if (fd >= 0 && (flags & O_CREAT) != 0 && is_in_directory(path)) {
        end_step("a creation");
    }
    return fd;
}
int open64(const char *path, int flags, ...) __attribute__((alias("open")));

int rename(const char *from, const char *to) {
    int result = renameat(AT_FDCWD, from, AT_FDCWD, to);
    if (result == 0 && is_in_directory(to)) {
        end_step("a renaming");
    }
    return result;
}

int unlink(const char *path) {
    bool is_inside = is_in_directory(path);
    int result = unlinkat(AT_FDCWD, path, 0);
    if (result == 0 && is_inside) {
        end_step("a removal");
    }
    return result;
}
