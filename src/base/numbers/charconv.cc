/* Implements base/numbers/charconv.h. This file is C++ in order to use the conversions of doubles in <charconv>. */
#include "base/numbers/charconv.h"

#include <cassert>
#include <charconv>
#include <cstdlib>
#include <string>

char *kap_write_scientific(char *to, char *end, double f, int decimals)
{
    const auto format = std::chars_format::scientific;
    const auto result = decimals < 0 ? std::to_chars(to, end, f, format) : std::to_chars(to, end, f, format, decimals);
    assert(result.ec == std::errc());
    return result.ptr;
}

bool kap_read_double(const char *p, const char *end, double *ret)
{
    const auto result = std::from_chars(p, end, *ret);
    /* from_chars() does not distinguish overflow from underflow, but strtod() returns infinity or zero. */
    if (result.ec == std::errc::result_out_of_range)
        *ret = std::strtod(std::string(p, end).c_str(), nullptr);
    return result.ec != std::errc::invalid_argument && result.ptr == end;
}
