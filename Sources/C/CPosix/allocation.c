#include "CPosix.h"
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

struct weed_file_system weed_file_system_of(int fd) {
    struct statfs status;
    if (fstatfs(fd, &status) != 0) return (struct weed_file_system){.type = -1};
    return (struct weed_file_system){(uint32_t)status.f_type, status.f_bsize, status.f_bavail};
}

int weed_has_extent_hint(int fd) {
    struct fsxattr attributes;
    return ioctl(fd, FS_IOC_FSGETXATTR, &attributes) == 0 && (attributes.fsx_xflags & FS_XFLAG_EXTSIZE);
}

int weed_set_extent_hint(int fd, uint32_t bytes) {
    struct fsxattr attributes;
    if (ioctl(fd, FS_IOC_FSGETXATTR, &attributes) != 0) return -1;
    attributes.fsx_xflags |= FS_XFLAG_EXTSIZE;
    attributes.fsx_extsize = bytes;
    return ioctl(fd, FS_IOC_FSSETXATTR, &attributes);
}

int weed_btrfs_has_one_copy(int fd) {
    // There is an entry for each pair of a type and a profile, of which a file system has a handful.
    enum { slots = 64 };
    union {
        struct btrfs_ioctl_space_args list;
        char room[sizeof(struct btrfs_ioctl_space_args) + slots * sizeof(struct btrfs_ioctl_space_info)];
    } spaces = {.list = {.space_slots = slots}};
    if (weed_file_system_of(fd).type != BTRFS_SUPER_MAGIC || ioctl(fd, BTRFS_IOC_SPACE_INFO, &spaces) != 0) return 0;
    for (uint64_t n = 0; n < spaces.list.total_spaces; n++) {
        uint64_t flags = spaces.list.spaces[n].flags;
        if ((flags & BTRFS_BLOCK_GROUP_DATA) && (flags & BTRFS_BLOCK_GROUP_PROFILE_MASK & ~BTRFS_BLOCK_GROUP_RAID0)) return 0;
    }
    return 1;
}

void weed_disable_copy_on_write(int fd) {
    int flags;
    if (weed_file_system_of(fd).type != BTRFS_SUPER_MAGIC || ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return;
    if (flags & FS_NOCOW_FL) return;
    flags |= FS_NOCOW_FL;
    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}
