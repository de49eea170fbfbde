#include "hanse/lab/picture/value_words.hpp"

#include "hanse/protocols/signed/evidence.hpp"

#include <format>

namespace hanse::sim {

std::optional<signed_outline> look_into_signed(byte_view wire) {
  msgpack_reader in{wire, wire.size()};
  in.array_exactly(6);
  const auto format = in.text(signed_label_size_max), type = in.text(signed_label_size_max);
  in.text(signed_label_size_max);
  signed_outline found{type, in.blob(wire.size())};
  if (!in.good() || !format.starts_with("hanse-signed-")) return std::nullopt;
  in.raw(); // the group
  found.members = in.array(wire.size());
  for (std::size_t i = 0; i < found.members; ++i)
    if (!in.nil() && !in.raw().empty()) ++found.signers;
  return found;
}

std::string_view whole_characters(std::string_view text, std::size_t size) {
  while (size > 0 && size < text.size() && (static_cast<unsigned char>(text[size]) & 0xc0) == 0x80) --size;
  return text.substr(0, size);
}

std::string one_line(std::string_view text) {
  std::string line;
  for (const char c : text)
    if (const auto code = static_cast<unsigned char>(c); code < ' ' || code == 0x7f)
      line += std::format("\\x{:02x}", code);
    else
      line += c;
  return line;
}

std::string size_in_words(std::size_t bytes) {
  const auto kibibytes = static_cast<double>(bytes) / 1024;
  if (bytes < 1024) return std::format("{} B", bytes);
  return kibibytes < 1024 ? std::format("{:.1f} KiB", kibibytes) : std::format("{:.1f} MiB", kibibytes / 1024);
}

} // namespace hanse::sim
