#include "lang/lambda/linear.h"

#include <re2/re2.h>

#include <cstdint>
#include <new>
#include <vector>

struct kap_linear {
    re2::RE2 re;
    kap_linear(const re2::StringPiece &pattern, const re2::RE2::Options &options) : re(pattern, options)
    {
    }
};

struct kap_linear *kap_linear_new(const char *pattern, size_t n)
{
    re2::RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(INT64_C(64) << 20);
    kap_linear *l = new (std::nothrow) kap_linear(re2::StringPiece(pattern, n), options);
    if (l && l->re.ok())
        return l;
    delete l;
    return nullptr;
}

void kap_linear_free(struct kap_linear *l)
{
    delete l;
}

bool kap_linear_match(const struct kap_linear *l, const char *text, size_t n, size_t from, size_t *pairs, size_t npairs)
{
    std::vector<re2::StringPiece> groups(npairs);
    if (!l->re.Match(re2::StringPiece(text, n), from, n, re2::RE2::UNANCHORED, groups.data(), static_cast<int>(npairs)))
        return false;
    for (size_t i = 0; i < npairs; i++) {
        const bool took_part = groups[i].data() != nullptr;
        pairs[2 * i] = took_part ? static_cast<size_t>(groups[i].data() - text) : SIZE_MAX;
        pairs[2 * i + 1] = took_part ? pairs[2 * i] + groups[i].size() : SIZE_MAX;
    }
    return true;
}
