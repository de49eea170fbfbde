// Keeps a program's locale, which may write a decimal comma, out of the numbers that travel as text.
#pragma once

#include <locale.h>

namespace hanse::internal {

/// While it exists, the C library uses the locale "C" in this thread.
class plain_locale {
public:
  plain_locale() {
    static const auto plain = ::newlocale(LC_ALL_MASK, "C", nullptr);
    before_ = ::uselocale(plain);
  }
  ~plain_locale() { ::uselocale(before_); }
  plain_locale(const plain_locale&) = delete;
  plain_locale& operator=(const plain_locale&) = delete;

private:
  locale_t before_;
};

} // namespace hanse::internal
