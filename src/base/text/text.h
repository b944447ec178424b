/* Reads text files that people have saved with an editor, such as scripts and configuration. They may be in any Unicode
 * encoding and have the line endings of any system. The module also helps error messages point out characters that only
 * look like ASCII. Data that programs send, such as line protocol and recordings, are never converted.
 *
 * All buffers belong to the caller, and all functions are thread-safe. */
#ifndef KAP_BASE_TEXT_H
#define KAP_BASE_TEXT_H

#include "base/containers/buf.h"

/* Converts the bytes of a file in place to UTF-8 without a byte-order mark, and with line feeds as line endings. The
 * input may be UTF-8, UTF-16 or UTF-32. Returns KAP_EINVAL with the line number, and leaves the text unchanged, if it
 * has a NUL character, an incomplete character, or a byte of an 8-bit code page. Code pages are not converted, because
 * the right one cannot be determined. */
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

/* Appends `s`, replacing each byte that is not valid UTF-8 with U+FFFD. */
void kap_text_add_valid(struct kap_buf *out, struct kap_str s);

#endif
