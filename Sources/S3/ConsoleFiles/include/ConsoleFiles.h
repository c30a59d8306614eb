#ifndef CONSOLE_FILES_H
#define CONSOLE_FILES_H

/// Returns the text of a file of the folder `web`, or NULL if there is none of that name.
const char *_Nullable console_file(const char *_Nonnull name);

#endif
