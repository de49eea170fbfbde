// Finds the shape of a type by pretending to read a value of it: every optional is present, and every list has one
// element. See internal/description.hpp.
#include "hanse/actors/engine/bodies/description.hpp"

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/engine/bodies/handler_lookup.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/body.hpp"

#include <algorithm>
#include <cmath>
#include <format>
#include <list>
#include <nlohmann/json.hpp>
#include <ranges>

// The node can discover the fallback of a number, a boolean, a text, an empty container, and a struct of these types.
// For a struct inside a container or an optional, it discovers a fallback only if that equals the initial value of the
// member.
//
// If the node's operator asks, a description also has a list `states`. For each handler of a durable object, this list
// gives the handler's `name` and the `type` of the object's state. In these types, a struct has `"by_position": true`
// if it is a `NamedTuple` of Python, and `"upgrades": true` if it has `upgrade_stored`.

namespace hanse {
namespace {

constexpr int shape_readings_max = 64; ///< of one type whose `inspect` refuses the values that it is offered
constexpr int shape_samples = 3;       ///< the value that is there already, 1 and 100

struct type_shape {
  std::string_view kind = "any"; ///< "struct", "list", "map", "tuple", "variant", or the name of a single value
  std::string_view name;         ///< of a struct
  std::string_view label;        ///< of the field or the alternative that has this shape
  std::list<type_shape> parts;
  nlohmann::json choices; ///< the name and the members of an enum, or null
  bool is_optional = false;
  bool is_complete = false; ///< a struct whose last field was seen
  bool is_repeated = false; ///< a struct inside of itself
  nlohmann::json offered;   ///< the single value that the last reading has left here, or null
  nlohmann::json fallback;  ///< the value of an optional field that is absent, or null if it is unknown

  // What the next reading offers here.
  int sample = 0;
  bool is_left_out = false;
  bool is_empty = false; ///< a container is present, but has no element
};

/// What all readings of one description share.
struct shape_options {
  caf::actor_system* system = nullptr;
  bool with_fallbacks = false; ///< costs two more readings for each optional field
};

type_shape shape_of(caf::type_id_t type, shape_options options, const std::vector<const type_shape*>& around = {});

/// One reading of a type. It adds to what earlier readings have found.
class shape_reader final : public caf::deserializer {
public:
  using byte_type = compat::byte_type;
  using string_view_type = compat::string_view_type;

  /// `around`: the structs that contain `root`, if it is an alternative of a variant.
  shape_reader(type_shape& root, shape_options options, std::vector<const type_shape*> around)
      : options_(options), structs_(std::move(around)), open_{{&root, true}} {
    if (options.system) context_ = compat::inspector_context(*options.system);
  }

  /// Changes what the next reading offers at the place where this one has failed. Returns false if nothing is left.
  bool try_otherwise() {
    if (last_value_ && ++last_value_->sample < shape_samples) return true;
    if (last_value_) last_value_->sample = 0;
    for (auto place = open_.rbegin(); place != open_.rend(); ++place) {
      auto& s = *place->shape;
      if ((s.is_optional || s.kind == "list" || s.kind == "map") && !std::exchange(s.is_left_out, true)) return true;
    }
    return false;
  }

  bool single(std::string_view kind) {
    next().kind = kind;
    return true;
  }

  void note_choice(std::string_view type, std::string_view name, std::int64_t number, std::string_view text) {
    auto& s = *last_single_;
    nlohmann::json value = number;
    if (s.kind == "uint64") value = static_cast<std::uint64_t>(number);
    if (s.kind == "bool") value = number != 0;
    if (s.kind == "text") value = text;
    auto& values = s.choices["values"];
    if (std::count(values.begin(), values.end(), value) != 0) return; // of an earlier reading, or by another name
    values.push_back(value);
    s.choices["names"].push_back(name);
    s.choices["enum"] = type;
  }

  bool fetch_next_object_type(caf::type_id_t&) override { return false; }
  bool begin_object(caf::type_id_t type, string_view_type name) override {
    const bool is_handle = type == caf::type_id_v<caf::strong_actor_ptr>;
    const bool is_opaque = is_handle || type == caf::type_id_v<caf::message> || type == caf::type_id_v<caf::error>;
    auto& s = enter(is_handle ? "handle" : is_opaque ? "any" : "struct");
    s.name = compat::to_std(name);
    open_.back().is_hidden |= is_opaque;
    structs_.push_back(&s);
    return true;
  }
  bool end_object() override {
    open_.back().shape->is_complete = true;
    structs_.pop_back();
    return leave();
  }
  bool begin_field(string_view_type name) override {
    auto& field = next();
    field.label = compat::to_std(name);
    if (open_.back().parts_read == 1 && repeats_itself())
      open_.back().shape->is_repeated = open_.back().is_hidden = true;
    open_.push_back({&field, true, open_.back().is_hidden});
    return true;
  }
  bool begin_field(string_view_type name, bool& is_present) override {
    begin_field(name);
    open_.back().shape->is_optional = true;
    is_present = has_content();
    return true;
  }
  bool begin_field(string_view_type name, caf::span<const caf::type_id_t> types, size_t& index) override {
    return begin_field(name) && begin_variant(types, index);
  }
  bool begin_field(string_view_type name, bool& is_present, caf::span<const caf::type_id_t> types,
                   size_t& index) override {
    return begin_field(name, is_present) && (!is_present || begin_variant(types, index));
  }
  bool end_field() override { return leave(); }
  bool begin_tuple(size_t) override {
    enter("tuple");
    return true;
  }
  bool end_tuple() override { return leave(); }
  bool begin_sequence(size_t& size) override { return begin_container("list", size); }
  bool end_sequence() override { return leave(); }
  bool begin_associative_array(size_t& size) override { return begin_container("map", size); }
  bool end_associative_array() override { return leave(); }
  bool begin_key_value_pair() override { return true; }
  bool end_key_value_pair() override { return true; }

  bool value(byte_type&) override { return single("uint8"); }
  bool value(bool& x) override {
    auto& s = next();
    s.kind = "bool";
    s.offered = x;
    last_single_ = &s;
    return true;
  }
  bool value(int8_t& x) override { return offer("int8", x); }
  bool value(uint8_t& x) override { return offer("uint8", x); }
  bool value(int16_t& x) override { return offer("int16", x); }
  bool value(uint16_t& x) override { return offer("uint16", x); }
  bool value(int32_t& x) override { return offer("int32", x); }
  bool value(uint32_t& x) override { return offer("uint32", x); }
  bool value(int64_t& x) override { return offer("int64", x); }
  bool value(uint64_t& x) override { return offer("uint64", x); }
  bool value(float& x) override { return offer("float", x); }
  bool value(double& x) override { return offer("double", x); }
  bool value(long double& x) override { return offer("long double", x); }
  bool value(std::string& x) override { return offer("text", x); }
  bool value(std::u16string&) override { return single("utf-16"); }
  bool value(std::u32string&) override { return single("utf-32"); }
  bool value(caf::span<byte_type>) override { return single("bytes"); }

private:
  struct open_shape {
    type_shape* shape;
    bool is_filled_next;    ///< the next value is this shape itself, and not one of its parts
    bool is_hidden = false; ///< the description leaves out what is inside
    std::size_t parts_read = 0;
  };

  /// Returns the shape of the next value.
  type_shape& next() {
    auto& [shape, is_filled_next, is_hidden, parts_read] = open_.back();
    if (is_filled_next) return *shape;
    if (parts_read == shape->parts.size()) shape->parts.emplace_back();
    return *std::next(shape->parts.begin(), static_cast<std::ptrdiff_t>(parts_read++));
  }

  type_shape& enter(std::string_view kind) {
    auto& s = next();
    s.kind = kind;
    open_.push_back({&s, false, open_.back().is_hidden});
    return s;
  }

  bool leave() {
    open_.pop_back();
    return true;
  }

  bool has_content() const { return !open_.back().is_hidden && !open_.back().shape->is_left_out; }

  bool begin_container(std::string_view kind, size_t& size) {
    const auto& s = enter(kind);
    size = has_content() && !s.is_empty ? 1 : 0;
    return true;
  }

  /// Describes each alternative by itself, and goes on to read the first one.
  bool begin_variant(caf::span<const caf::type_id_t> types, size_t& index) {
    auto& s = *open_.back().shape;
    s.kind = "variant";
    if (s.parts.empty() && !open_.back().is_hidden)
      for (const auto type : types)
        s.parts.emplace_back(shape_of(type, options_, structs_)).label = compat::type_name(type);
    index = 0;
    open_.back().is_filled_next = false;
    return true;
  }

  /// Whether the innermost struct is inside of itself. Structs without a type id all have one name, so they are told
  /// apart by their first field, and get one more level.
  bool repeats_itself() const {
    const auto& inner = *structs_.back();
    const auto is_same = [&inner](const type_shape* s) {
      return s->name == inner.name && s->parts.front().label == inner.parts.front().label;
    };
    return std::ranges::count_if(structs_, is_same) > (inner.name == "anonymous" ? 2 : 1);
  }

  template <class T>
  bool offer(std::string_view kind, T& x) {
    last_single_ = last_value_ = &next();
    last_value_->kind = kind;
    const int number = last_value_->sample == 1 ? 1 : 100;
    if constexpr (std::is_same_v<T, std::string>) {
      if (last_value_->sample != 0) x = std::to_string(number);
      if (is_utf8(x)) last_value_->offered = x;
    } else {
      if (last_value_->sample != 0) x = static_cast<T>(number);
      if (!std::is_same_v<T, long double> && std::isfinite(x)) last_value_->offered = x;
    }
    return true;
  }

  shape_options options_;
  std::vector<const type_shape*> structs_;
  std::vector<open_shape> open_;
  type_shape* last_value_ = nullptr;  ///< the last number or text
  type_shape* last_single_ = nullptr; ///< the same, or a later boolean
};

/// Makes the next reading offer no element for the containers in `s`, and forgets what earlier readings have offered.
void prepare_candidate(type_shape& s) {
  s.offered = nullptr;
  s.is_empty = true;
  for (auto& part : s.parts) prepare_candidate(part);
}

/// Returns the value that the last reading has offered after `prepare_candidate`, or null if a part of it is unknown.
nlohmann::json candidate_of(const type_shape& s) {
  if (s.kind == "list" || s.kind == "map") return nlohmann::json::array();
  if (s.kind != "struct" && s.kind != "tuple") return s.offered;
  auto parts = nlohmann::json::array();
  for (const auto& part : s.parts) {
    parts.push_back(candidate_of(part));
    if (parts.back().is_null()) return nullptr;
  }
  return parts;
}

/// Finds the fallbacks of a type's fields. CAF shows them to no inspector, and writes a field that equals its fallback
/// as absent. So a value is read without the field, which sets the fallback, and then with the field left as it is. If
/// both are written as the same bytes, the second reading has seen the fallback.
struct fallback_finder {
  const internal::type_functions& functions;
  shape_options options;
  const std::vector<const type_shape*>& around;
  type_shape& root;

  /// `path` has the positions of the parts that lead from `root` to `s`.
  void search(type_shape& s, std::vector<std::ptrdiff_t> path) const {
    if (s.is_left_out) return;
    if (s.is_optional) s.fallback = fallback_at(path);
    if (s.is_repeated || s.kind == "variant" || s.kind == "any" || s.kind == "handle") return;
    path.push_back(0);
    for (auto& part : s.parts) {
      search(part, path);
      ++path.back();
    }
  }

  nlohmann::json fallback_at(const std::vector<std::ptrdiff_t>& path) const {
    auto copy = root;
    auto* field = &copy;
    for (const auto position : path) field = &*std::next(field->parts.begin(), position);
    internal::any_value value{functions};
    field->is_left_out = true;
    const auto absent = read_and_write(copy, value);
    field->is_left_out = false;
    prepare_candidate(*field);
    const auto present = read_and_write(copy, value);
    if (!absent || !present || *absent != *present) return nullptr;
    return candidate_of(*field);
  }

  expected<bytes> read_and_write(type_shape& shape, internal::any_value& value) const {
    return internal::write_body(1, [&](caf::serializer& f) { // it catches the exceptions of `inspect`
      shape_reader reader{shape, options, around};
      return functions.load(reader, value.get()) && functions.save(f, value.get());
    });
  }
};

/// `read_new` reads a new value of the type.
type_shape read_shape(const std::function<bool(caf::deserializer&)>& read_new, shape_options options,
                      const std::vector<const type_shape*>& around) {
  type_shape shape;
  for (int reading = 0; reading < shape_readings_max; ++reading) {
    shape_reader reader{shape, options, around};
    try {
      if (read_new(reader)) break;
    } catch (const std::exception&) { // NOLINT(bugprone-empty-catch): another way to refuse a value
    }
    if (!reader.try_otherwise()) break;
  }
  return shape;
}

type_shape shape_of(caf::type_id_t type, shape_options options, const std::vector<const type_shape*>& around) {
  type_shape shape;
  if (type == caf::type_id_v<caf::byte_buffer>) shape.kind = "bytes"; // CAF has compiled it without body.hpp
  const auto* functions = shape.kind == "any" ? internal::functions_of(type) : nullptr;
  if (!functions) return shape;
  shape = read_shape([functions](auto& f) { return functions->load(f, internal::any_value{*functions}.get()); },
                     options, around);
  if (options.with_fallbacks) fallback_finder{*functions, options, around, shape}.search(shape, {});
  return shape;
}

bool is_atom_shape(const type_shape& s) {
  return s.kind == "struct" && s.is_complete && s.parts.empty();
}

std::string text_of_shape(const type_shape& s) {
  std::string inside;
  for (const auto& part : s.parts) {
    if (!inside.empty()) inside += s.kind == "variant" ? " | " : s.kind == "map" ? ": " : ", ";
    if (s.kind == "struct") inside += std::string{part.label} + (part.is_optional ? "?: " : ": ");
    inside += text_of_shape(part);
  }
  if (s.kind == "list") return '[' + inside + ']';
  if (s.kind == "map") return '{' + inside + '}';
  if (s.kind == "tuple" || s.kind == "variant") return '(' + inside + ')';
  if (s.kind != "struct") return std::string{s.kind};
  const std::string name{s.name == "anonymous" ? "struct" : s.name};
  return s.is_repeated ? name : name + '{' + inside + (s.is_complete ? "}" : ", …}");
}

nlohmann::json json_of_shape(const type_shape& s) {
  using nlohmann::json;
  const std::string kind{s.kind}, name{s.name};
  if (kind == "struct" && s.is_repeated) return {{"struct", name}};
  auto parts = kind == "variant" ? json::object() : json::array();
  for (const auto& part : s.parts) {
    if (kind == "variant") {
      parts[std::string{part.label}] = json_of_shape(part);
    } else if (kind == "struct") {
      parts.push_back({{"name", std::string{part.label}}, {"type", json_of_shape(part)}});
      if (part.is_optional) parts.back()["optional"] = true;
      if (!part.fallback.is_null()) parts.back()["fallback"] = part.fallback;
    } else {
      parts.push_back(json_of_shape(part));
    }
  }
  if (kind == "struct" && !s.is_complete) return {{"struct", name}, {"fields", parts}, {"incomplete", true}};
  if (kind == "struct") return {{"struct", name}, {"fields", parts}};
  if (kind == "list") return {{kind, parts.empty() ? json("any") : parts.front()}};
  if (kind == "map") parts.get_ref<json::array_t&>().resize(2, "any");
  return kind == "map" || kind == "tuple" || kind == "variant" ? json{{kind, parts}} : json(kind);
}

/// Adds the members of each enum, by its JSON pointer. `place` is that of `s`, as `json_of_shape` writes it.
void add_choices(nlohmann::json& choices, const type_shape& s, const std::string& place) {
  if (!s.choices.is_null()) choices[place] = s.choices;
  if (s.is_repeated) return;
  for (const auto& [i, part] : std::views::enumerate(s.parts))
    add_choices(choices, part,
                s.kind == "struct"    ? std::format("{}/fields/{}/type", place, i)
                : s.kind == "variant" ? std::format("{}/variant/{}", place, part.label)
                : s.kind == "list"    ? place + "/list"
                                      : std::format("{}/{}/{}", place, s.kind, i));
}

/// A list of arguments or results.
struct described_list {
  described_list(caf::type_id_list types, shape_options options, std::string_view place = {}) {
    for (const auto type : types) {
      const auto s = shape_of(type, options);
      const std::string atom{internal::short_name(s.name)};
      text += (text.empty() ? "" : ", ") + (is_atom_shape(s) ? '"' + atom + '"' : text_of_shape(s));
      add_choices(choices, s, std::format("{}/{}", place, shapes.size()));
      shapes.push_back(is_atom_shape(s) ? nlohmann::json{{"atom", atom}} : json_of_shape(s));
    }
    text = '(' + text + ')';
  }

  std::string text;
  nlohmann::json shapes = nlohmann::json::array();
  nlohmann::json choices = nlohmann::json::object();
};

} // namespace

bool internal::asks_for_shape(const caf::deserializer& f) noexcept {
  return typeid(f) == typeid(shape_reader);
}

bool internal::note_shape(caf::deserializer& f, std::string_view kind) {
  return asks_for_shape(f) && static_cast<shape_reader&>(f).single(kind);
}

void internal::note_choice(caf::deserializer& f, std::string_view type, std::string_view name, std::int64_t number,
                           std::string_view text) {
  static_cast<shape_reader&>(f).note_choice(type, name, number, text);
}

bool internal::asks_for_description(byte_view body) {
  return as_text(body) == "\x92\xc4\x03h:?\x90"; // [binary "h:?", []]
}

std::string internal::describe_types(caf::type_id_list types, caf::actor_system* system) {
  return described_list{types, {system, false}}.text;
}

std::string internal::describe_type(bool (*read_new)(caf::deserializer&)) {
  return json_of_shape(read_shape(read_new, {}, {})).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string internal::describe_handlers(std::span<const handler_types> handlers, caf::actor_system* system,
                                        const std::function<bool(const handler_types&)>& has_rule) {
  auto list = nlohmann::json::array();
  for (const auto& h : handlers) {
    described_list arguments{h.arguments, {system, true}, "/arguments"};
    const described_list results{h.results, {system, true}, "/results"};
    const auto name = names_of(h.arguments, ",");
    list.push_back({{"name", name},
                    {"key", loosened(name)},
                    {"text", arguments.text + " -> " + results.text},
                    {"arguments", arguments.shapes},
                    {"results", results.shapes}});
    for (std::size_t i = 0; !name_at(h.parameters, i).empty(); ++i)
      list.back()["parameters"].push_back(name_at(h.parameters, i));
    arguments.choices.update(results.choices);
    list.back()["enums"] = arguments.choices;
    if (has_rule && has_rule(h)) list.back()["has_rule"] = true;
  }
  return nlohmann::json{{"handlers", list}}.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

} // namespace hanse
