#include "hanse/domains/config/private_text.hpp"

#include "hanse/crypto/keys/internal/key_text.hpp"
#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/domains/config/text_decoder.hpp"

#include <algorithm>

namespace hanse {

expected<secret_bytes> read_private_text(const std::filesystem::path& path, std::size_t size_max) {
  HANSE_TRY(const auto data, read_private_file(path, size_max));
  secret_bytes text, lines;
  HANSE_CHECK(decode_text(as_text(data), path.string(), [&](std::string_view part) { append_text(text, part); }));
  for (auto rest = as_text(text); !rest.empty();) {
    const auto size = std::min(rest.find('\n'), rest.size() - 1) + 1;
    append_text(lines, trim_spaces(rest.substr(0, size)));
    append_text(lines, "\n");
    rest.remove_prefix(size);
  }
  return lines;
}

expected<key_pair> load_edited_key_file(const std::filesystem::path& path, const passphrase_source& passphrase) {
  HANSE_TRY(const auto text, read_private_text(path, key_file_size_max));
  return internal::parse_key_text(internal::tidy_key_text(text), passphrase);
}

} // namespace hanse
