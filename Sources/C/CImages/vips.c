// libvips is optional, so it is loaded at run time and its headers are not needed.
#include "CImages.h"

#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

#define FUNCTIONS(F) \
    F(int, vips_init, (const char *)) \
    F(void, vips_cache_set_max, (int)) \
    F(void, vips_operation_block_set, (const char *, int)) \
    F(void *, vips_operation_new, (const char *)) \
    F(int, vips_object_set_argument_from_string, (void *, const char *, const char *)) \
    F(int, vips_cache_operation_buildp, (void **)) \
    F(void, vips_object_unref_outputs, (void *)) \
    F(const char *, vips_error_buffer, (void)) \
    F(void, vips_error_clear, (void)) \
    F(void *, vips_blob_new, (int (*)(void *, void *), const void *, size_t)) \
    F(void *, vips_blob_get, (void *, size_t *)) \
    F(void, vips_area_unref, (void *)) \
    F(size_t, vips_image_get_typeof, (void *, const char *)) \
    F(int, vips_image_get_int, (void *, const char *, int *)) \
    F(int, vips_image_get_blob, (void *, const char *, const void **, size_t *)) \
    F(void, vips_image_set_blob_copy, (void *, const char *, const void *, size_t)) \
    F(char **, vips_image_get_fields, (void *)) \
    F(void, g_strfreev, (char **)) \
    F(int, vips_image_remove, (void *, const char *)) \
    F(void, g_object_set, (void *, const char *, ...)) \
    F(void, g_object_get, (void *, const char *, ...)) \
    F(void, g_object_unref, (void *))

#define DECLARE(result, name, parameters) static result(*name) parameters;
FUNCTIONS(DECLARE)

const char *weed_vips_load(void) {
    // The server runs several workers instead.
    setenv("VIPS_CONCURRENCY", "1", 1);
    // No plug-ins: they are loaders of other formats.
    setenv("VIPSHOME", "/nonexistent", 1);
    // No temporary files.
    setenv("VIPS_DISC_THRESHOLD", "100g", 1);
    // No code generation, which MemoryDenyWriteExecute in the systemd units forbids.
    setenv("VIPS_NOVECTOR", "1", 1);
    setenv("ORC_CODE", "backup", 1);

    void *library = dlopen("libvips.so.42", RTLD_LAZY | RTLD_LOCAL);
    if (!library) return dlerror();
#define RESOLVE(result, name, parameters) \
    if (!(name = (result(*) parameters)dlsym(library, #name))) return dlerror();
    FUNCTIONS(RESOLVE)
    if (vips_init("weed") != 0) return weed_vips_error();
    vips_cache_set_max(0);
    vips_operation_block_set("VipsForeignLoad", 1);
    vips_operation_block_set("VipsForeignLoadJpegBuffer", 0);
    vips_operation_block_set("VipsForeignLoadPngBuffer", 0);
    vips_operation_block_set("VipsForeignLoadNsgifBuffer", 0);
    vips_operation_block_set("VipsForeignLoadWebpBuffer", 0);
    return NULL;
}

// The parser of libvips cannot take a value that contains `=`.
static int set_options(void *operation, const char *options) {
    char *copy = strdup(options), *rest = copy;
    int failed = !copy;
    while (!failed && rest && *rest) {
        char *value = strsep(&rest, ","), *name = strsep(&value, "=");
        failed = vips_object_set_argument_from_string(operation, name, value);
    }
    free(copy);
    return failed;
}

void *weed_vips_call(
    const char *name, const char *input, void *value, const char *options, const char *output) {
    vips_error_clear();
    void *operation = vips_operation_new(name), *result = NULL;
    if (!operation) return NULL;
    g_object_set(operation, input, value, NULL);
    if (set_options(operation, options) == 0 && vips_cache_operation_buildp(&operation) == 0) {
        g_object_get(operation, output, &result, NULL);
    }
    vips_object_unref_outputs(operation);
    g_object_unref(operation);
    return result;
}

const char *weed_vips_error(void) { return vips_error_buffer(); }

static int free_bytes(void *bytes, void *blob) {
    (void)blob;
    free(bytes);
    return 0;
}

void *weed_vips_blob_make(size_t length) {
    void *bytes = malloc(length ? length : 1);
    return bytes ? vips_blob_new(free_bytes, bytes, length) : NULL;
}

void *weed_vips_blob_bytes(void *blob, size_t *length) { return vips_blob_get(blob, length); }

void weed_vips_blob_release(void *blob) { vips_area_unref(blob); }

static int has_field(void *image, const char *field) {
    return vips_image_get_typeof(image, field) != 0;
}

int weed_vips_image_int(void *image, const char *field, int otherwise) {
    int value;
    return has_field(image, field) && vips_image_get_int(image, field, &value) == 0
        ? value : otherwise;
}

const void *weed_vips_image_bytes(void *image, const char *field, size_t *length) {
    const void *bytes;
    return has_field(image, field) && vips_image_get_blob(image, field, &bytes, length) == 0
        ? bytes : NULL;
}

void weed_vips_image_set_bytes(void *image, const char *field, const void *bytes, size_t length) {
    vips_image_set_blob_copy(image, field, bytes, length);
}

void weed_vips_image_remove(void *image, const char *prefix) {
    char **fields = vips_image_get_fields(image);
    for (char **field = fields; *field; field++) {
        if (strncmp(*field, prefix, strlen(prefix)) == 0) vips_image_remove(image, *field);
    }
    g_strfreev(fields);
}

void weed_vips_image_release(void *image) { g_object_unref(image); }
