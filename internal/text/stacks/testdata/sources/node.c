// The argument selects the way in which this program fails.
#include <stdlib.h>
#include <string.h>

static char *entries;

static void log_release(void) { free(entries); }
static int log_get(void) { return entries[1]; }
static void log_append(const char *text) { memcpy(entries, text, strlen(text)); }

int main(int argc, char **argv) {
    entries = malloc(2);
    if (!strcmp(argv[1], "overflow")) log_append(argv[1]);
    if (!strcmp(argv[1], "null")) entries = NULL;
    log_release();
    if (!strcmp(argv[1], "double-free")) log_release();
    return log_get();
}
