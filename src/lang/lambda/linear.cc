/* Implements linear.h, the C interface to the regular expression library RE2. It translates RE2's error codes into the
 * messages of Go's regexp package, and skips matches that Go would not find. */
#include "lang/lambda/linear.h"

#include <re2/re2.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

struct kap_linear {
    std::optional<RE2> re;
    bool has_non_boundary; /* The pattern may contain \B, which RE2 also matches between the bytes of one character. */
};

struct kap_linear *kap_linear_new(const char *pattern, size_t n)
{
    kap_linear *l = new kap_linear();
    RE2::Options options(RE2::Quiet);
    /* Use the smallest memory budget with which the pattern compiles, because RE2 may fill all of it with cached
     * states. */
    for (const int64_t mib : { 1, 8, 128 }) {
        options.set_max_mem(mib << 20);
        if (l->re.emplace(re2::StringPiece(pattern, n), options).error_code() != RE2::ErrorPatternTooLarge)
            break;
    }
    l->has_non_boundary = l->re->pattern().find("\\B") != std::string::npos;
    return l;
}

/* RE2 has no public parser, so the pattern is compiled with a budget that ends a large compilation at once. */
struct kap_linear *kap_linear_parse(const char *pattern, size_t n)
{
    kap_linear *l = new kap_linear();
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(16 << 10);
    if (l->re.emplace(re2::StringPiece(pattern, n), options).error_code() != RE2::ErrorPatternTooLarge)
        return l;
    /* The syntax is valid, but RE2 counts groups only after a successful compilation. Zero repetitions of the pattern
     * have the same groups and need no instructions. The second ending is for a pattern that ends inside \Q. */
    for (const char *ending : { "){0}", "\\E){0}" })
        if (l->re.emplace("(?:" + std::string(pattern, n) + ending, options).ok())
            break;
    return l;
}

const char *kap_linear_get_error(const struct kap_linear *l, const char **part)
{
    const std::string &arg = l->re->error_arg();
    /* Versions of RE2 quote different parts of a lookbehind, so the part is normalised. */
    *part = arg == "(?<=" || arg == "(?<!" ? "(?<" : arg.c_str();
    if (arg == l->re->pattern())
        *part = nullptr;
    switch (l->re->error_code()) {
    case RE2::NoError: return nullptr;
    case RE2::ErrorBadEscape: return "invalid escape sequence";
    case RE2::ErrorBadCharClass:
    case RE2::ErrorBadCharRange: return "invalid character class range";
    case RE2::ErrorMissingBracket: return "missing closing ]";
    case RE2::ErrorMissingParen: return "missing closing )";
    case RE2::ErrorUnexpectedParen: return "unexpected )";
    case RE2::ErrorTrailingBackslash: return "trailing backslash at end of expression";
    case RE2::ErrorRepeatArgument: return "missing argument to repetition operator";
    case RE2::ErrorRepeatSize: return "invalid repeat count";
    case RE2::ErrorRepeatOp: return "invalid nested repetition operator";
    case RE2::ErrorBadPerlOp: return "invalid or unsupported Perl syntax";
    case RE2::ErrorBadNamedCapture: return "invalid named capture";
    case RE2::ErrorPatternTooLarge: *part = nullptr; return "expression too large";
    /* RE2 reports a pattern that ends with \x{ as invalid UTF-8. */
    default: *part = nullptr; return "invalid escape sequence";
    }
}

size_t kap_linear_count_groups(const struct kap_linear *l)
{
    return static_cast<size_t>(l->re->NumberOfCapturingGroups());
}

const char *kap_linear_get_group_name(const struct kap_linear *l, size_t group)
{
    const auto &names = l->re->CapturingGroupNames();
    const auto found = names.find(static_cast<int>(group));
    return found == names.end() ? nullptr : found->second.c_str();
}

void kap_linear_free(struct kap_linear *l)
{
    delete l;
}

static bool find_pairs(const kap_linear *l, const char *text, size_t n, size_t from, size_t *pairs, size_t npairs)
{
    std::vector<re2::StringPiece> groups(std::max<size_t>(npairs, 1));
    do {
        if (!l->re->Match({ text, n }, from, n, RE2::UNANCHORED, groups.data(), static_cast<int>(groups.size())))
            return false;
        from = static_cast<size_t>(groups[0].data() - text);
        /* Search on from the next byte if the match begins inside a UTF-8 character. */
    } while (from < n && (text[from++] & 0xc0) == 0x80);
    for (size_t i = 0; i < npairs; i++) {
        const bool took_part = groups[i].data() != nullptr;
        pairs[2 * i] = took_part ? static_cast<size_t>(groups[i].data() - text) : SIZE_MAX;
        pairs[2 * i + 1] = took_part ? pairs[2 * i] + groups[i].size() : SIZE_MAX;
    }
    return true;
}

bool kap_linear_match(const struct kap_linear *l, const char *text, size_t n, size_t from, size_t *pairs, size_t npairs)
{
    if (npairs > 0 || l->has_non_boundary)
        return find_pairs(l, text, n, from, pairs, npairs);
    return l->re->Match({ text, n }, from, n, RE2::UNANCHORED, nullptr, 0);
}
