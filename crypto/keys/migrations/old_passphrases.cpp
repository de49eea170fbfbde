#include "hanse/crypto/keys/migrations/old_passphrases.hpp"

#include "hanse/crypto/keys/private_file.hpp"

#include <cstdint>
#include <iconv.h>

namespace hanse::internal {
namespace {

/// Returns the line as PowerShell saves it, or nothing if it is not UTF-8.
secret_bytes as_saved_by_powershell(secret_bytes line) {
  auto* const converter = ::iconv_open("UTF-16LE", "UTF-8");
  if (reinterpret_cast<std::intptr_t>(converter) == -1) return {};
  secret_bytes saved(2 * line.size());
  auto *from = reinterpret_cast<char*>(line.data()), *to = reinterpret_cast<char*>(saved.data());
  auto left = line.size(), room = saved.size();
  const bool is_converted = ::iconv(converter, &from, &left, &to, &room) != SIZE_MAX;
  ::iconv_close(converter);
  saved.resize(is_converted ? saved.size() - room : 0);
  return saved;
}

} // namespace

std::vector<secret_bytes> with_spellings_of_0_2(const secret_bytes& passphrase) {
  std::vector<secret_bytes> all;
  for (const auto* ending : {"", "\r"}) {
    auto line = passphrase;
    append_text(line, ending);
    auto marked = to_secret("\ufeff");
    append_text(marked, as_text(line));
    all.insert(all.end(), {line, marked});
    if (auto saved = as_saved_by_powershell(marked); !saved.empty()) all.push_back(std::move(saved));
  }
  return all;
}

} // namespace hanse::internal
