// See internal/message_fields.hpp.
#include "hanse/lab/replicas/internal/message_fields.hpp"

#include "hanse/actors/engine/bodies/handler_lookup.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/lab/replicas/internal/field_names.hpp"

#include <algorithm>

// `change` alters a number by one, flips a bit of a text or of bytes, adds or removes an item of a list, or puts in a
// value that the replica has seen before. The replica signs its own values again. It can replace what others have
// signed only as a whole.

namespace hanse::test {
namespace {

constexpr std::size_t earlier_values_max = 8; ///< of one kind; more: old values, which receivers ignore, are sent more
constexpr int change_tries_max = 32;          ///< a type may refuse a change
constexpr std::size_t shown_size_max = 60;    ///< bytes of a value in a picture

msgpack_reader reader_for(byte_view encoded) {
  msgpack_reader in{encoded, message_size_max};
  in.allow_arguments();
  return in;
}

/// `names` is null if the type of the value is unknown.
message_value read_message_value(byte_view encoded, const field_names* names, const program_names* programs = nullptr) {
  message_value value{names ? names->name : "", to_bytes(encoded)};
  auto in = reader_for(encoded);
  if (in.peek() == token_kind::array) {
    value.is_list = !names || names->is_list;
    const std::size_t count = in.array(arguments_tokens_max);
    value.parts.reserve(std::min(count, encoded.size()));
    for (std::size_t i = 0; i < count && in.good(); ++i)
      value.parts.push_back(
          read_message_value(in.raw(), names && i < names->parts.size() ? &names->parts[i] : nullptr, programs));
  } else if (in.peek() == token_kind::map) { // Python sends a dataclass as a map of its fields
    for (std::size_t i = 0, count = in.map(arguments_tokens_max); i < count && in.good(); ++i) {
      auto key = reader_for(value.keys.emplace_back(to_bytes(in.raw())));
      value.parts.push_back(read_message_value(in.raw(), nullptr, programs));
      if (key.peek() == token_kind::text) value.parts.back().name = key.text(message_size_max);
    }
  } else if (in.peek() == token_kind::blob) {
    if (auto proof = evidence::decode(in.blob(message_size_max))) {
      value.proof = *std::move(proof);
      const auto& type = value.proof.said().type;
      if (programs && (!names || names->parts.empty()) && programs->signed_values.contains(type))
        names = &programs->signed_values.at(type);
      value.parts.push_back(read_message_value(value.proof.said().value, names, programs));
      value.parts.back().name.clear();
    }
  }
  return value;
}

/// Values of one kind may stand in for each other. `field` is the name of the value, or of the list that it is in.
std::string kind_of_value(const message_value& value, const std::string& field) {
  if (value.proof)
    return (value.proof.signer().kind() == identity_kind::individual ? "signed " : "certified ") +
           value.proof.said().type;
  if (reader_for(value.encoded).peek() == token_kind::blob) return std::to_string(value.encoded.size()) + " bytes";
  return field;
}

std::string field_of_part(const message_value& part, const std::string& field) {
  return part.name.empty() ? field + "[]" : part.name;
}

void add_earlier_value(const message_value& value, const std::string& field, earlier_values& earlier) {
  for (const auto& kind : {kind_of_value(value, field), field}) { // by its field, it can replace an absent value
    auto& same = earlier[kind];
    if (std::ranges::find(same, value.encoded) == same.end()) same.push_front(value.encoded);
    if (same.size() > earlier_values_max) same.pop_back();
  }
  for (const auto& part : value.parts) add_earlier_value(part, field_of_part(part, field), earlier);
}

std::string value_in_words(const message_value& value) {
  if (value.proof) return value.proof.said().type + value_in_words(value.parts.front());
  auto in = reader_for(value.encoded);
  switch (in.peek().value_or(token_kind::nil)) {
  case token_kind::nil:
    return "none";
  case token_kind::boolean:
    return in.boolean() ? "true" : "false";
  case token_kind::unsigned_integer:
    return std::to_string(in.unsigned_integer());
  case token_kind::negative_integer:
    return std::to_string(in.integer());
  case token_kind::real:
    return std::to_string(in.real());
  case token_kind::text: {
    const std::string text{in.text(message_size_max)};
    const bool is_hash = text.size() >= 32 && from_hex(text);
    return '"' + (is_hash ? text.substr(0, 8) + "…" + text.substr(text.size() - 2) : text) + '"';
  }
  case token_kind::blob: {
    const auto hex = to_hex(in.blob(message_size_max));
    return hex.size() > 8 ? hex.substr(0, 8) + "…" : hex;
  }
  default:
    std::string items;
    for (const auto& part : value.parts) items += (items.empty() ? "" : ", ") + value_in_words(part);
    return items.size() > shown_size_max ? '[' + std::to_string(value.parts.size()) + " items]" : '[' + items + ']';
  }
}

/// Returns a list, or with `keys` a map.
bytes encode_parts(const std::vector<message_value>& parts, const std::vector<bytes>& keys = {}) {
  msgpack_writer out;
  if (keys.empty())
    out.array(parts.size());
  else
    out.map(parts.size());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (!keys.empty()) out.raw(keys[i]);
    out.raw(parts[i].encoded);
  }
  return std::move(out).take();
}

/// A value, and the indices of the parts that lead to it.
struct located_value {
  const message_value* value = nullptr;
  std::vector<std::size_t> path = {};
};

/// The parts of a signed value are those of its content.
const std::vector<message_value>& parts_within(const message_value& outer) {
  return outer.proof ? outer.parts.front().parts : outer.parts;
}

/// Returns `parts_within(*outer.value)[index]` with its path.
located_value locate_part(const located_value& outer, std::size_t index) {
  located_value part{&parts_within(*outer.value)[index]};
  part.path.reserve(outer.path.size() + 2);
  part.path.assign(outer.path.begin(), outer.path.end());
  if (outer.value->proof) part.path.push_back(0);
  part.path.push_back(index);
  return part;
}

/// Calls `is_wanted` for the values within `outer`, the outermost first. Returns the first for which it is true.
located_value find_within(const located_value& outer, const std::function<bool(const message_value&)>& is_wanted) {
  for (std::deque<located_value> open{outer}; !open.empty(); open.pop_front()) {
    const auto& parts = parts_within(*open.front().value);
    for (std::size_t i = 0; i < parts.size(); ++i) {
      if (is_wanted(parts[i])) return locate_part(open.front(), i);
      if (!parts[i].parts.empty()) open.push_back(locate_part(open.front(), i));
    }
  }
  return {};
}

bool is_whole_number(const message_value& value) {
  return reader_for(value.encoded).peek() == token_kind::unsigned_integer;
}

located_value locate_field(const located_value& outer, std::string_view path, bool needs_number = false) {
  const auto dot = path.find('.');
  const auto name = path.substr(0, dot);
  const bool is_last = dot == path.npos;
  const auto fits = [&](const message_value& v) { return !is_last || !needs_number || is_whole_number(v); };
  located_value found;
  if (name.starts_with('#')) { // the argument of a program has a name, too
    const auto& parts = parts_within(*outer.value);
    for (std::size_t i = 0; i < parts.size(); ++i)
      if (name.substr(1) == std::to_string(i + 1) && fits(parts[i])) found = locate_part(outer, i);
  } else {
    found = find_within(outer, [&](const message_value& v) { return v.name == name && fits(v); });
  }
  return is_last || !found.value ? found : locate_field(found, path.substr(dot + 1), needs_number);
}

/// Puts changed values together again, and signs them with the keys of their sender.
class value_signer {
public:
  value_signer(const key_pair& key, std::span<const key_pair> more_keys) : key_(key), more_keys_(more_keys) {}

  bool may_open(const message_value& value) const {
    return !value.parts.empty() && (!value.proof || key_of(value.proof.signer()));
  }

  /// Returns `value` with another part, or nothing if that is empty. Precondition: may_open(value).
  bytes with_part(const message_value& value, std::size_t index, bytes part) const {
    if (part.empty()) return {};
    if (value.proof) return sign_again(value.proof, std::move(part));
    auto parts = value.parts;
    parts[index].encoded = std::move(part);
    return encode_parts(parts, value.keys);
  }

  /// Returns `value` with `inner` at the end of `path`, or nothing.
  bytes with_inner(const message_value& value, std::span<const std::size_t> path, const bytes& inner) const {
    if (path.empty()) return inner;
    if (!may_open(value)) return {};
    return with_part(value, path.front(), with_inner(value.parts[path.front()], path.subspan(1), inner));
  }

private:
  /// Returns null unless the sender has this key.
  const key_pair* key_of(const identity& signer) const {
    if (signer == key_.identity()) return &key_;
    const auto found = std::ranges::find_if(more_keys_, [&](const key_pair& key) { return key.identity() == signer; });
    return found == more_keys_.end() ? nullptr : &*found;
  }

  bytes sign_again(const evidence& before, bytes content) const {
    const auto& said = before.said();
    msgpack_writer out;
    if (const auto proof = evidence::sign(*key_of(before.signer()), {said.type, said.context, std::move(content)}))
      out.blob(proof->wire());
    return std::move(out).take();
  }

  const key_pair& key_;
  const std::span<const key_pair> more_keys_;
};

/// One attempt to change one value of a message.
class value_changer {
public:
  value_changer(const key_pair& key, std::span<const key_pair> more_keys, const earlier_values& earlier,
                random_source& random)
      : signer_(key, more_keys), earlier_(earlier), random_(random) {}

  std::string in_words, path;
  bytes new_value;

  /// Returns the value with a change in one of its parts from `first` on, or nothing.
  bytes change_part(const message_value& value, const std::string& field, std::size_t first = 0) {
    if (value.parts.size() <= first) return {};
    const auto index = first + random_.below(value.parts.size() - first);
    const auto& part = value.parts[index];
    if (!value.proof)
      path += (path.empty() ? "" : ".") + (part.name.empty() ? '#' + std::to_string(index + 1) : part.name);
    if (!part.name.empty())
      in_words +=
          (in_words.empty() ? "" : ".") + (part.proof && part.name[0] == '#' ? part.proof.said().type : part.name);
    else if (value.is_list)
      in_words += '[' + std::to_string(index) + ']';
    return signer_.with_part(value, index, change(part, field_of_part(part, field)));
  }

private:
  bytes change(const message_value& value, const std::string& field) {
    if (signer_.may_open(value) && random_.below(value.is_list ? 2 : 8) != 0) return change_part(value, field);
    auto changed =
        value.proof || random_.below(3) == 0 ? earlier_one(kind_of_value(value, field)) : nudge(value, field);
    if (changed.empty() || changed == value.encoded) return {};
    in_words += ": " + value_in_words(value) + " → " + value_in_words(read_message_value(changed, nullptr));
    new_value = changed;
    return changed;
  }

  bytes earlier_one(const std::string& kind) {
    const auto same = earlier_.find(kind);
    if (same == earlier_.end()) return {};
    return same->second[random_.below(same->second.size())];
  }

  /// Returns a value that is next to this one.
  bytes nudge(const message_value& value, const std::string& field) {
    const bool goes_up = random_.below(2) == 0;
    auto in = reader_for(value.encoded);
    const auto kind = in.peek();
    msgpack_writer out;
    if (kind == token_kind::boolean) {
      out.boolean(!in.boolean());
    } else if (kind == token_kind::unsigned_integer) {
      const auto number = in.unsigned_integer();
      out.unsigned_integer(goes_up || number == 0 ? number + 1 : number - 1);
    } else if (kind == token_kind::negative_integer) {
      const auto number = in.integer();
      out.integer(goes_up || number == INT64_MIN ? number + 1 : number - 1);
    } else if (kind == token_kind::real) {
      out.real(in.real() + (goes_up ? 1 : -1));
    } else if (kind == token_kind::text) {
      std::string text{in.text(message_size_max)};
      if (text.empty() || static_cast<unsigned char>(text.back()) >= 0x80) text += '0';
      text.back() = static_cast<char>(text.back() ^ 1);
      out.text(text);
    } else if (kind == token_kind::blob) {
      auto data = to_bytes(in.blob(message_size_max));
      data.resize(std::max<std::size_t>(data.size(), 1));
      data.front() ^= std::byte{1};
      out.blob(data);
    } else if (value.is_list) {
      return goes_up || value.parts.empty() ? with_one_more(value.parts, field) : with_one_less(value.parts);
    }
    return std::move(out).take();
  }

  bytes with_one_more(std::vector<message_value> items, const std::string& field) {
    auto item = items.empty() || random_.below(2) == 0 ? earlier_one(field + "[]") : items.back().encoded;
    if (item.empty()) return {};
    items.push_back({.encoded = std::move(item)});
    return encode_parts(items);
  }

  bytes with_one_less(std::vector<message_value> items) {
    items.erase(items.begin() + static_cast<std::ptrdiff_t>(random_.below(items.size())));
    return encode_parts(items);
  }

  const value_signer signer_;
  const earlier_values& earlier_;
  random_source& random_;
};

} // namespace

message_fields::message_fields(byte_view arguments, std::span<const handler_types> handlers, std::uint64_t handler,
                               const program_names* programs) {
  const hanse::internal::without_handles scope;
  std::optional<field_names> names;
  if (const auto call = hanse::internal::decode_call(handlers, arguments, handler)) {
    handlers_ = {call->handler, 1};
    names = field_names_of(call->content);
  }
  auto in = reader_for(arguments);
  if (in.array(2) == 2 && in.peek() == token_kind::blob && as_text(in.blob(message_size_max)).starts_with("h:"))
    head_ = to_bytes(arguments.first(arguments.size() - in.rest().size()));
  arguments_ = read_message_value(arguments.subspan(head_.size()), names ? &*names : nullptr, programs);
  arguments_.is_list = false;
  auto& parts = arguments_.parts;
  for (std::size_t i = 0; i < parts.size(); ++i) parts[i].name = '#' + std::to_string(i + 1);
  has_atom_ = names && !parts.empty() && compat::type_name(handlers_.front().arguments[0]).ends_with("_atom");
  if (names || !programs || parts.empty()) return;
  auto first = reader_for(parts.front().encoded);
  const auto named = programs->arguments.find(std::string{first.text(message_size_max)});
  if (named == programs->arguments.end()) return;
  has_atom_ = true;
  for (std::size_t i = 1; i < parts.size() && i <= named->second.size(); ++i) parts[i].name = named->second[i - 1];
}

std::optional<std::uint64_t> message_fields::number(std::string_view name) const {
  const auto* value = locate_field({&arguments_}, name, true).value;
  if (!value) return std::nullopt;
  return reader_for(value->encoded).unsigned_integer();
}

byte_view message_fields::encoded(std::string_view name) const {
  const auto* value = locate_field({&arguments_}, name).value;
  return value ? byte_view{value->encoded} : byte_view{};
}

std::vector<std::pair<std::string, std::uint64_t>> message_fields::numbers(std::size_t count) const {
  std::vector<std::pair<std::string, std::uint64_t>> found;
  find_within({&arguments_}, [&](const message_value& value) {
    if (is_whole_number(value)) found.emplace_back(value.name, reader_for(value.encoded).unsigned_integer());
    return found.size() >= count;
  });
  return found;
}

bytes message_fields::with_arguments(const bytes& changed) const {
  const hanse::internal::without_handles scope;
  if (changed.empty() || (!handlers_.empty() && !decode_message(handlers_.front().arguments, changed))) return {};
  auto arguments = head_;
  append(arguments, changed);
  return arguments;
}

std::optional<changed_message> message_fields::set(std::string_view name, const bytes& value, const key_pair& key,
                                                   std::span<const key_pair> more_keys) const {
  const auto [before, path] = locate_field({&arguments_}, name);
  if (!before) return std::nullopt;
  auto arguments = with_arguments(value_signer{key, more_keys}.with_inner(arguments_, path, value));
  if (arguments.empty()) return std::nullopt;
  const std::string field{name}, words = value_in_words(read_message_value(value, nullptr));
  return changed_message{std::move(arguments), field + ": " + value_in_words(*before) + " → " + words, field, value,
                         words};
}

void message_fields::add_to(earlier_values& earlier) const {
  for (const auto& part : arguments_.parts) add_earlier_value(part, part.name, earlier);
}

std::optional<changed_message> message_fields::change(const key_pair& key, const earlier_values& earlier,
                                                      random_source& random,
                                                      std::span<const key_pair> more_keys) const {
  for (int tries = 0; tries < change_tries_max; ++tries) {
    value_changer changer{key, more_keys, earlier, random};
    auto arguments = with_arguments(changer.change_part(arguments_, "", has_atom_ ? 1 : 0));
    if (arguments.empty()) continue;
    return changed_message{std::move(arguments), changer.in_words, changer.path, changer.new_value,
                           value_in_words(read_message_value(changer.new_value, nullptr))};
  }
  return std::nullopt;
}

} // namespace hanse::test
