/* Reads text files that people have saved with an editor, such as scripts and configuration. They are UTF-8 unless a
 * byte-order mark says UTF-16 or UTF-32, and may have the line endings of any system. The module also checks and
 * repairs UTF-8, and helps error messages point out characters that only look like ASCII. Data that programs send, such
 * as line protocol and recordings, are never converted.
 *
 * All buffers belong to the caller, and all functions are thread-safe. */
#ifndef KAP_BASE_TEXT_H
#define KAP_BASE_TEXT_H

#include "base/containers/buf.h"

/* Returns the length of the longest prefix of `s` that is valid UTF-8. */
size_t kap_utf8_count_valid_bytes(struct kap_str s);
static inline bool kap_utf8_is_valid(struct kap_str s)
{
    return kap_utf8_count_valid_bytes(s) == s.n;
}

/* The character that takes the place of a byte that is not UTF-8. */
enum kap_utf8_substitute {
    /* U+FFFD, as in Go programs. */
    KAP_UTF8_REPLACEMENT,
    /* The character that the byte is in Latin-1. This is for texts that identify something. With U+FFFD, all Cyrillic
     * names of one length that come from Windows would be the same. */
    KAP_UTF8_LATIN1,
};
/* Appends `s`, with a substitute for each byte that is not UTF-8. */
void kap_utf8_repair(struct kap_buf *out, struct kap_str s, enum kap_utf8_substitute substitute);
/* Appends `s` for display, with U+FFFD for each byte that is not UTF-8. */
static inline void kap_text_add_valid(struct kap_buf *out, struct kap_str s)
{
    kap_utf8_repair(out, s, KAP_UTF8_REPLACEMENT);
}

/* If *text begins with the byte-order mark of UTF-16 or UTF-32, converts it with its mark to UTF-8 in the empty buffer
 * `converted`, and points *text there. Leaves any other text as it is. Returns KAP_EINVAL if a character of a marked
 * text is invalid or incomplete. The text must have less than 1 GiB. */
enum kap_status kap_text_convert_marked(struct kap_str *text, struct kap_buf *converted, struct kap_error *err);
/* Converts the bytes of a file in place to UTF-8 without a byte-order mark, and with line feeds as line endings. Fails
 * like kap_text_convert_marked(), and returns KAP_EINVAL with the line number for a NUL character or a byte that is not
 * UTF-8. After an error the text is unchanged. */
enum kap_status kap_text_decode(struct kap_buf *text, struct kap_error *err);
/* Gives `text` the same byte-order mark and line endings as `file`, the contents of the UTF-8 file that it is going to
 * replace. */
void kap_text_save_like(struct kap_buf *text, struct kap_str file);
/* Reads a file, converts it with kap_text_decode(), and appends it to `out`. Returns KAP_ENOTFOUND if the file does not
 * exist, and KAP_ELIMIT if it has more than `max` bytes. Error messages include the path. */
enum kap_status kap_text_read_file(const char *path, size_t max, struct kap_buf *out, struct kap_error *err);
/* Like kap_text_read_file(), but appends the bytes without any conversion. After an error, `out` may have a part of the
 * file. */
enum kap_status kap_data_read_file(const char *path, size_t max, struct kap_buf *out, struct kap_error *err);

/* Returns a description such as "a non-breaking space" if the Unicode code point `rune` is invisible or looks like an
 * ASCII one, and NULL otherwise. Such characters get into scripts that are copied from word processors and web
 * pages. */
const char *kap_text_look_alike(uint32_t rune);
/* Appends a hint about the first such character in the line number `line` of `text`, counted from 1. Appends nothing if
 * there is none. An example is " (the line has “, U+201C, a typographic quotation mark)". */
void kap_text_explain_line(struct kap_str text, size_t line, struct kap_buf *out);

#endif
