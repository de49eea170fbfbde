#include "hanse/lab/record/body_summary.hpp"

#include "hanse/lab/picture/value_words.hpp"
#include "hanse/protocols/signed/evidence.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_table.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

constexpr std::size_t body_words_max = 2000; // characters; more: a trace takes more memory

void append_in_words(std::string& out, byte_view value) {
  msgpack_reader in{value, value.size()};
  in.allow_arguments();
  if (in.peek() == token_kind::array) {
    out += '[';
    for (std::size_t i = 0, count = in.array(codec_tokens_max); i < count && out.size() <= body_words_max; ++i) {
      if (i > 0) out += ',';
      append_in_words(out, in.raw());
    }
    out += ']';
    return;
  }
  if (in.peek() == token_kind::unsigned_integer) {
    out += std::to_string(in.unsigned_integer());
    return;
  }
  const auto inside = in.peek() == token_kind::blob ? sim::look_into_signed(in.blob(value.size())) : std::nullopt;
  if (inside && check_values(inside->content) && out.size() <= body_words_max) {
    out += std::string{inside->type} + ' ';
    return append_in_words(out, inside->content);
  }
  if (const auto plain = body_to_json(value)) out += to_line(*plain);
}

} // namespace

std::string body_in_words(byte_view arguments) {
  if (!check_values(arguments)) return size_text(arguments.size());
  std::string words;
  append_in_words(words, arguments);
  return printable(words, body_words_max);
}

} // namespace hanse::app
