// Decodes the text files that people edit, such as configurations and files of keys. This is the one place that knows
// encodings and byte order marks. It is in this layer because a domain's file of keys is the lowest such file.
#pragma once

#include "hanse/crypto/error.hpp"

#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace hanse {

/// Turns a text file into UTF-8 whose lines end in "\n", piece by piece. A file with the byte order mark of UTF-16 is
/// converted by iconv. Any other file passes unchanged, even if it is not UTF-8, except for its mark and its line ends.
class text_decoder {
public:
  /// `name` is the file's name, for messages. `sink` takes the text; its argument is valid during the call.
  text_decoder(std::string name, std::function<void(std::string_view)> sink)
      : name_(std::move(name)), sink_(std::move(sink)) {}

  /// Takes the next bytes. Error: `bad_value` with "FILE:LINE: …" for UTF-32, and for UTF-16 that is damaged or has no
  /// byte order mark.
  expected<unit> add(std::string_view data);

  /// Ends the text. Error: as for add().
  expected<unit> finish();

private:
  expected<unit> read_mark();
  expected<unit> convert_held();
  void pass_on(std::string_view text);
  error refuse(std::string_view what) const;

  std::string name_;
  std::function<void(std::string_view)> sink_;
  std::shared_ptr<void> converter_; ///< iconv's descriptor; null for UTF-8
  std::string held_;                ///< the first bytes of the file, or the bytes that are not converted yet
  bool has_read_mark_ = false;
  bool after_cr_ = false;
  std::size_t line_ = 1;
};

/// Decodes a whole file as text_decoder does.
expected<unit> decode_text(std::string_view data, std::string name, std::function<void(std::string_view)> sink);

/// Returns UTF-8 without its byte order mark. Use it for a secret whose other bytes must stay as they are.
std::string_view without_byte_order_mark(std::string_view text) noexcept;

} // namespace hanse
