#include "hanse/lab/world/recorder/named_values.hpp"
#include "hanse/lab/picture/value_words.hpp"

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>

namespace hanse::test {
namespace {

// With more, a page shows more of a large value, and fewer rows of a long run.
constexpr std::size_t named_size_max = 2000;     // bytes of the result
constexpr std::size_t named_text_size_max = 256; // bytes of one text in it
constexpr std::size_t named_blob_size_max = 64;  // bytes of binary data
constexpr std::size_t named_items_max = 32;      // of a list or a map
constexpr std::size_t named_depth_max = 16;      // each level of signed values takes a reader on the stack

bool is_field_name(std::string_view text) {
  const auto is_part = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
  return !text.empty() && text.size() <= named_text_size_max && std::ranges::all_of(text, is_part) &&
         std::isdigit(static_cast<unsigned char>(text.front())) == 0;
}

const field_names& without_names() {
  static const field_names none;
  return none;
}

/// A list may have the names of only one item, which then stand for all.
const field_names& names_of_part(const field_names& names, std::size_t index) {
  if (index < names.parts.size()) return names.parts[index];
  return names.is_list && !names.parts.empty() ? names.parts.back() : without_names();
}

const field_names& names_of_field(const field_names& names, std::string_view field) {
  const auto found = std::ranges::find(names.parts, field, &field_names::name);
  return field.empty() || found == names.parts.end() ? without_names() : *found;
}

/// Whether a list has pairs of a field's name and its value. A scenario sends a JSON object to Python in this form.
bool has_pairs_of_fields(byte_view list, const field_names& names) {
  msgpack_reader in{list, list.size()};
  in.allow_arguments();
  for (auto left = in.array(names.parts.size()); left > 0; --left) {
    in.array_exactly(2);
    if (names_of_field(names, in.text(named_text_size_max)).name.empty()) return false;
    in.raw();
  }
  return in.good();
}

class value_writer {
public:
  explicit value_writer(known_names& known) : known_(known) {}

  void write(msgpack_reader& in, const field_names& names) {
    const auto kind = in.peek();
    if (depth_ == named_depth_max) {
      out_ += "… (cut; " + sim::size_in_words(in.raw().size()) + ')';
      return;
    }
    ++depth_;
    if (kind == token_kind::array)
      write_list(in, names);
    else if (kind == token_kind::map)
      write_map(in, names);
    else if (kind == token_kind::text)
      write_text(in.text(SIZE_MAX));
    else if (kind == token_kind::blob)
      write_blob(in.blob(SIZE_MAX), names);
    else if (const auto single = in.raw(); in.good())
      out_ += nlohmann::json::from_msgpack(as_text(single), true, false).dump();
    --depth_;
  }

  void write_items(msgpack_reader& in, std::size_t first, std::size_t count, const field_names& names) {
    for (std::size_t i = 0; i < count && goes_on(in); ++i) {
      const auto& part = names_of_part(names, i);
      if (i < first || (i >= named_items_max && part.name.empty())) {
        in.raw();
        if (i >= named_items_max && i + 1 == count) note_rest(count);
        continue;
      }
      if (i > first) out_ += ", ";
      if (!part.name.empty()) out_ += part.name + ": ";
      write(in, part);
    }
  }

  std::string finish(const msgpack_reader& in, std::size_t size) const {
    if (!in.good()) return sim::size_in_words(size) + " that are no value";
    if (out_.size() <= named_size_max) return sim::one_line(out_);
    return sim::one_line(sim::whole_characters(out_, named_size_max)) + "… (cut; " + sim::size_in_words(size) +
           " in all)";
  }

private:
  bool goes_on(const msgpack_reader& in) const { return in.good() && out_.size() <= named_size_max; }
  void note_rest(std::size_t count) { out_ += ", … (cut; " + std::to_string(count) + " items)"; }

  void write_list(msgpack_reader& in, const field_names& names) {
    const auto list = in.rest();
    const auto count = in.array(arguments_tokens_max);
    const bool is_struct = count > 0 && !names_of_part(names, 0).name.empty();
    out_ += is_struct ? '{' : '[';
    if (is_struct && has_pairs_of_fields(list, names))
      write_pairs(in, count, names);
    else
      write_items(in, 0, count, names);
    out_ += is_struct ? '}' : ']';
  }

  void write_pairs(msgpack_reader& in, std::size_t count, const field_names& names) {
    for (std::size_t i = 0; i < count && goes_on(in); ++i) {
      in.array_exactly(2);
      const auto name = in.text(named_text_size_max);
      const auto& field = names_of_field(names, name);
      out_ += (i > 0 ? ", " : "") + field.name + ": ";
      write(in, field);
    }
  }

  /// Python sends a dataclass as a map of its fields. The names of a dict are those of a list of pairs.
  void write_map(msgpack_reader& in, const field_names& names) {
    const auto count = in.map(arguments_tokens_max);
    out_ += '{';
    for (std::size_t i = 0; i < count && goes_on(in); ++i) {
      if (i >= named_items_max) {
        in.raw();
        in.raw();
        if (i + 1 == count) note_rest(count);
        continue;
      }
      if (i > 0) out_ += ", ";
      std::string_view key;
      if (in.peek() != token_kind::text)
        write(in, without_names());
      else if (key = in.text(SIZE_MAX); is_field_name(key) && !known_.owners.contains(key))
        out_ += key;
      else
        write_text(key);
      out_ += ": ";
      write(in, names.is_list ? names_of_part(names_of_part(names, 0), 1) : names_of_field(names, key));
    }
    out_ += '}';
  }

  bool write_owner(std::string_view id) {
    const auto owner = known_.owners.find(id);
    if (owner != known_.owners.end()) out_ += owner->second;
    return owner != known_.owners.end();
  }

  void write_text(std::string_view text) {
    if (write_owner(text)) return;
    out_ += nlohmann::json(sim::whole_characters(text, named_text_size_max))
                .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    if (text.size() > named_text_size_max) out_ += "… (cut; " + sim::size_in_words(text.size()) + ')';
  }

  void write_blob(byte_view data, const field_names& names) {
    if (write_owner(as_text(data))) return;
    if (const auto inside = sim::look_into_signed(data)) return write_signed(*inside, names);
    out_ += "0x" + to_hex(data.first(std::min(data.size(), named_blob_size_max)));
    if (data.size() > named_blob_size_max) out_ += "… (cut; " + sim::size_in_words(data.size()) + ')';
  }

  void write_signed(const sim::signed_outline& value, const field_names& names) {
    auto known = known_.signed_values.find(value.type);
    if (known == known_.signed_values.end() && !names_of_part(names, 0).name.empty()) {
      known = known_.signed_values.emplace(value.type, field_names{}).first;
      // Deeper names depend on the value, as those of a variant do.
      for (const auto& part : names.parts) known->second.parts.push_back({part.name});
    }
    msgpack_reader in{value.content, value.content.size()};
    in.allow_arguments();
    out_ += value.type;
    if (in.peek() != token_kind::array && in.peek() != token_kind::map) out_ += ' ';
    write(in, names.parts.empty() && known != known_.signed_values.end() ? known->second : names);
    if (value.members > 1)
      out_ += " signed by " + std::to_string(value.signers) + " of " + std::to_string(value.members);
  }

  known_names& known_;
  std::string out_;
  std::size_t depth_ = 0;
};

} // namespace

void known_names::add(const identity& id, const std::string& name) {
  for (auto form : {std::string{as_text(id.wire())}, to_string(id), to_short_string(id)})
    owners.emplace(std::move(form), name);
}

std::string known_names::name_of(const identity& id) const {
  const auto found = owners.find(as_text(id.wire()));
  return found == owners.end() ? to_short_string(id) : found->second;
}

std::string known_names::with_names(std::string_view text) const {
  constexpr std::string_view dots = "…"; // they end a shortened identity
  std::string out;
  while (!text.empty()) {
    auto size = static_cast<std::size_t>(
        std::ranges::find_if_not(text, [](unsigned char c) { return std::isalnum(c) != 0; }) - text.begin());
    if (size > 0 && text.substr(size).starts_with(dots)) size += dots.size();
    const auto word = text.substr(0, std::max<std::size_t>(size, 1));
    const auto found = size == 0 ? owners.end() : owners.find(word);
    out += found == owners.end() ? word : found->second;
    text.remove_prefix(word.size());
  }
  return out;
}

std::string named_value(byte_view value, const field_names& names, known_names& known) {
  msgpack_reader in{value, value.size()};
  in.allow_arguments();
  value_writer out{known};
  out.write(in, names);
  return out.finish(in, value.size());
}

std::string named_arguments(byte_view arguments, std::size_t first, const field_names& names, known_names& known) {
  msgpack_reader in{arguments, arguments.size()};
  in.allow_arguments();
  value_writer out{known};
  out.write_items(in, first, in.array(arguments_tokens_max), names);
  return out.finish(in, arguments.size());
}

} // namespace hanse::test
