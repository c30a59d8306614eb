#ifndef CIMAGES_H
#define CIMAGES_H

#include <stddef.h>
#include <sys/types.h>

/// Starts `path argument` with an empty environment and no descriptor but a pipe on each of standard
/// input and output, whose other ends do not block. Returns its process id, or -1 and errno.
pid_t weed_worker_spawn(const char *path, const char *argument, int *input, int *output);

/// Waits for a child to end, without reaping it. Returns its exit code, or minus the signal.
int weed_worker_exit_status(pid_t worker);

/// Limits the memory of this process, forbids files and core dumps, and ties its life to the thread that
/// started it. 0, or -1 and errno.
int weed_worker_confine(size_t memory);

/// Loads libvips with only the JPEG, PNG, GIF and WebP loaders enabled. Returns NULL, or why it failed.
/// The functions below need it to have succeeded.
const char *weed_vips_load(void);

/// Runs an operation on an image or a blob, with options as in `width=10,size=force`. Returns a
/// reference to its output argument, or NULL.
void *weed_vips_call(
    const char *operation, const char *input, void *value, const char *options, const char *output);

/// Why the last operation failed; valid until the next.
const char *weed_vips_error(void);

/// A blob of uninitialized bytes; NULL without memory.
void *weed_vips_blob_make(size_t length);

/// The bytes of a blob.
void *weed_vips_blob_bytes(void *blob, size_t *length);

/// Drops a reference to a blob.
void weed_vips_blob_release(void *blob);

/// A binary field of an image, valid as long as the image; NULL if there is none.
const void *weed_vips_image_bytes(void *image, const char *field, size_t *length);

/// Sets a binary field of an image to a copy of these bytes.
void weed_vips_image_set_bytes(void *image, const char *field, const void *bytes, size_t length);

/// An integer field of an image, or `otherwise`.
int weed_vips_image_int(void *image, const char *field, int otherwise);

/// Removes the metadata fields whose names begin with a prefix.
void weed_vips_image_remove(void *image, const char *prefix);

/// Drops a reference to an image.
void weed_vips_image_release(void *image);

#endif
