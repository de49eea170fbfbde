#include "hanse/crypto/keys/key_file.hpp"

#include "hanse/crypto/keys/internal/key_text.hpp"
#include "hanse/crypto/keys/private_file.hpp"

#include <algorithm>

namespace hanse {

expected<unit> write_key_file(const std::filesystem::path& path, const key_pair& key,
                              std::optional<byte_view> passphrase, random_source& random) {
  std::error_code ec;
  const auto there = std::filesystem::symlink_status(path, ec);
  // an early check, before the expensive work; link() decides
  if (std::filesystem::exists(there)) return errc::already_exists;
  HANSE_TRY(const auto text, internal::render_key_text(key, passphrase, internal::key_file_scrypt_log2_n, random));
  return write_private_file(path, text, random);
}

expected<key_pair> load_key_file(const std::filesystem::path& path, const passphrase_source& passphrase) {
  HANSE_TRY(auto text, read_private_text(path, key_file_size_max));
  constexpr std::byte line_end{'\n'};
  const auto is_blank_line = [&](std::byte before, std::byte next) { return before == line_end && next == line_end; };
  text.erase(std::unique(text.begin(), text.end(), is_blank_line), text.end());
  if (!text.empty() && text.front() == line_end) text.erase(text.begin());
  return internal::parse_key_text(text, passphrase);
}

} // namespace hanse
