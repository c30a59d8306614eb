// Puts the files of the folder `web` into the program, which is installed as a single file.
#include "ConsoleFiles.h"

#include <string.h>

#define FILES(EACH)                 \
    EACH(index, "index.html")       \
    EACH(style, "style.css")        \
    EACH(icon, "icon.svg")          \
    EACH(app, "app.js")             \
    EACH(buckets, "buckets.js")     \
    EACH(deletion, "deletion.js")   \
    EACH(digests, "digests.js")     \
    EACH(folder, "folder.js")       \
    EACH(object, "object.js")       \
    EACH(s3, "s3.js")               \
    EACH(transfers, "transfers.js") \
    EACH(ui, "ui.js")               \
    EACH(upload, "upload.js")

// The build system does not see what the assembler reads. This test makes each file a dependency,
// so that a change to one is never missing from the next build.
#define EXISTS(symbol, name) __has_include(name) &&
#if !(FILES(EXISTS) 1)
#error "a file of the console is missing"
#endif

#define EMBED(symbol, name)                                                                    \
    __asm__(".pushsection .rodata\nconsole_" #symbol ":\n.incbin \"" name "\"\n.byte 0\n.popsection"); \
    extern const char console_##symbol[] __attribute__((visibility("hidden")));
FILES(EMBED)

const char *console_file(const char *name) {
#define FIND(symbol, file) \
    if (strcmp(name, file) == 0) return console_##symbol;
    FILES(FIND)
    return NULL;
}
