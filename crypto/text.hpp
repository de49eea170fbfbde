// Text as people bring it: files that were saved on any system, and identities or tickets that were pasted.
#pragma once

#include "hanse/crypto/error.hpp"

#include <functional>
#include <string>
#include <string_view>

namespace hanse {

/// Turns a text file into UTF-8 whose lines end in "\n", piece by piece. It drops a byte order mark, decodes UTF-16,
/// and takes CRLF and CR for the end of a line. Other bytes pass unchanged, even if they are not UTF-8. It keeps at
/// most three bytes, so it suits secrets.
class text_decoder {
public:
  /// `name` is the file's name, for messages. `sink` takes the text; its argument is valid during the call.
  text_decoder(std::string name, std::function<void(std::string_view)> sink)
      : name_(std::move(name)), sink_(std::move(sink)) {}

  /// Takes the next bytes. Error: `bad_value` with "FILE:LINE: …" for UTF-32 and for damaged UTF-16.
  expected<unit> add(std::string_view data);

  /// Ends the text. Error: as for add().
  expected<unit> finish();

private:
  enum class encoding { unknown, utf8, utf16_little, utf16_big };

  expected<unit> choose_encoding();
  expected<unit> decode(std::string_view data);
  expected<unit> add_utf16(char32_t code);
  void pass_on(std::string_view text);
  error refuse(std::string_view what) const;

  std::string name_;
  std::function<void(std::string_view)> sink_;
  encoding encoding_ = encoding::unknown;
  std::string held_;       ///< the first bytes of the file, or half a unit of UTF-16
  char32_t surrogate_ = 0; ///< the first of a pair
  bool after_cr_ = false;
  std::size_t line_ = 1;
};

/// Decodes a whole file as text_decoder does.
expected<unit> decode_text(std::string_view data, std::string name, std::function<void(std::string_view)> sink);

/// Returns `text` without spaces, tabs and line breaks at its ends.
std::string_view trim_spaces(std::string_view text) noexcept;

/// Returns an identity, ticket or capability without what pasting adds: spaces, line breaks and invisible characters.
std::string without_spaces(std::string_view text);

/// Replaces "~" or "~USER" at the beginning of a path by that home folder, as a shell does.
std::string expand_home(const std::string& path);

} // namespace hanse
