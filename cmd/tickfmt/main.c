/* tickfmt: the program that formats TICKscripts in the canonical layout, with the same flags as the tickfmt of
 * Kapacitor 1.5.7. It parses each file and prints the result, or with -w writes it back. The exit code is 1 if a file
 * has failed, and 2 for a wrong command line. */
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "client/command_line/flags.h"
#include "lang/tick/tick.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The flags -w and -b. */
static bool write_in_place, keep_backup;

static const struct kap_flag flags[] = {
    { KAP_FLAG_BOOL, "w", &write_in_place, "Write the result to the file instead of standard output." },
    { KAP_FLAG_BOOL, "b", &keep_backup, "With -w: keep the file as it was with \".orig\" behind its name." },
    { 0 },
};

static void print_help(FILE *to)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_buf_adds(
        &out,
        "tickfmt: formats TICKscripts.\n\nusage: tickfmt [options] [FILE...]    no file, or \"-\": standard input\n\n"
        "options:\n");
    kap_flags_print(flags, &out);
    kap_buf_adds(&out, "\nExample:\n  tickfmt -w tasks/*.tick\n");
    fwrite(out.p, 1, out.n, to);
}

/* Appends the contents of a file, or of standard input for "-". */
static enum kap_status read_file(const char *path, struct kap_buf *out, struct kap_error *err)
{
    char block[8192];
    size_t n;
    const bool is_input = strcmp(path, "-") == 0;
    FILE *f = is_input ? stdin : fopen(path, "re");
    if (!f)
        return kap_fail(err, KAP_EIO, "%s", strerror(errno));
    while ((n = fread(block, 1, sizeof block, f)) > 0)
        kap_buf_addn(out, block, n);
    const bool failed = ferror(f);
    if (!is_input)
        fclose(f);
    return failed ? kap_fail(err, KAP_EIO, "cannot be read") : KAP_OK;
}

/* Replaces the contents of a file by writing a temporary file and renaming it, so the file is never partly written. It
 * keeps its permissions, and a symbolic link stays a link. With -b the old file is kept as NAME.orig. */
static enum kap_status replace_file(const char *given, struct kap_str text, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_resolve_file_to_replace(given);
    if (!path)
        return kap_fail(err, KAP_EINVAL, "is no file that could be replaced");
    KAP_AUTO_FREE char *temp_path = kap_asprintf("%s.tickfmt", path), *backup_path = kap_asprintf("%s.orig", path);
    struct stat st;
    FILE *f = kap_create_private(temp_path);
    bool ok = f && stat(path, &st) == 0 && fwrite(text.p, 1, text.n, f) == text.n && fchmod(fileno(f), st.st_mode) == 0;
    if (f && fclose(f) != 0)
        ok = false;
    ok = ok && (!keep_backup || rename(path, backup_path) == 0) && rename(temp_path, path) == 0;
    if (ok)
        return KAP_OK;
    const int error = errno;
    (void)unlink(temp_path);
    return kap_fail(err, KAP_EIO, "cannot be written: %s", strerror(error));
}

/* Formats one file. With -w the file keeps its byte-order mark and line endings, and is left alone if nothing
 * changes. */
static enum kap_status format_file(const char *path, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf file = { 0 }, text = { 0 }, out = { 0 };
    struct kap_tick_script *script;
    KAP_TRY(read_file(path, &file, err));
    kap_buf_add(&text, kap_buf_str(&file));
    KAP_TRY(kap_text_decode(&text, err));
    KAP_TRY(kap_tick_parse(kap_buf_str(&text), &script, err));
    kap_tick_format(script, &out);
    kap_tick_script_free(script);
    if (write_in_place) {
        kap_text_save_like(&out, kap_buf_str(&file));
        return kap_str_eq(kap_buf_str(&file), kap_buf_str(&out)) ? KAP_OK : replace_file(path, kap_buf_str(&out), err);
    }
    fwrite(out.n ? out.p : "", 1, out.n, stdout);
    return fflush(stdout) == 0 ? KAP_OK : kap_fail(err, KAP_EIO, "cannot write: %s", strerror(errno));
}

int main(int argc, char **argv)
{
    static char input[] = "-";
    char *stdin_only[] = { input };
    struct kap_error err;
    size_t used = 0;
    int status = 0;
    if (argc > 1 && (kap_flags_is_help(argv[1]) || strcmp(argv[1], "help") == 0)) {
        print_help(stdout);
        return 0;
    }
    if (kap_flags_parse(flags, argv + 1, (size_t)argc - 1, &used, &err) != KAP_OK) {
        fprintf(stderr, "%s\n", err.msg);
        print_help(stderr);
        return 2;
    }
    char **paths = argv + 1 + used;
    size_t n = (size_t)argc - 1 - used;
    if (n == 0 && write_in_place) {
        fputs("Cannot write source files, none given.\n", stderr);
        print_help(stderr);
        return 2;
    }
    if (n == 0) {
        paths = stdin_only;
        n = 1;
    }
    for (size_t i = 0; i < n; i++) {
        if (format_file(paths[i], &err) == KAP_OK)
            continue;
        fprintf(stderr, "%s: %s\n", paths[i], err.msg);
        status = 1;
    }
    return status;
}
