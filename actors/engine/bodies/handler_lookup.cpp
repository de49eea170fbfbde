// See handler_lookup.hpp.
#include "hanse/actors/engine/bodies/handler_lookup.hpp"

#include "hanse/actors/engine/bodies/body_loader.hpp"
#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/actors/engine/bodies/handle_scope.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"

#include <algorithm>
#include <locale>

namespace hanse {
namespace {

using internal::decoded_call;

constexpr std::string_view name_prefix = "h:";

std::uint32_t fnv1a(std::string_view text) {
  std::uint32_t hash = 2'166'136'261;
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 16'777'619;
  return hash;
}

bool is_number_type(std::string_view name) {
  if (name.starts_with('u')) name.remove_prefix(1);
  constexpr std::array<std::string_view, 6> numbers{"int8_t", "int16_t", "int32_t", "int64_t", "float", "double"};
  return std::ranges::find(numbers, name) != numbers.end();
}

expected<bytes> encode_default(const internal::type_functions& type) {
  internal::any_value value{type};
  return internal::write_body(1, [&](caf::serializer& f) { return type.save(f, value.get()); });
}

/// How an argument looks in a body, as far as its type tells: a number, any text, or the text of one atom.
struct argument_form {
  enum { unknown, number, text, atom } kind = unknown;
  const internal::type_functions* functions = nullptr;
  bytes atom_body = {};

  explicit argument_form(caf::type_id_t type) : functions(internal::functions_of(type)) {
    if (!functions) return;
    const auto name = compat::type_name(type);
    if (is_number_type(name)) kind = number;
    if (type == caf::type_id_v<std::string>) kind = text;
    if (!name.ends_with("_atom")) return;
    atom_body = *encode_body(std::string{internal::short_name(name)});
    if (const auto body = encode_default(*functions); body && *body == atom_body) kind = atom;
  }

  bool may_take(byte_view body) const {
    if (!functions) return true;
    internal::any_value value{*functions};
    const auto load = [&](caf::deserializer& f, std::size_t&) { return functions->load(f, value.get()); };
    return internal::read_body(body, 1, load).has_value();
  }

  bool excludes(const argument_form& other) const {
    if (kind == atom) return !other.may_take(atom_body);
    if (other.kind == atom) return other.excludes(*this);
    return kind != unknown && other.kind != unknown && kind != other.kind;
  }
};

struct named_body {
  std::string_view name;
  byte_view arguments;
};

/// Reads [binary "h:NAME", [arguments…]].
std::optional<named_body> as_named(byte_view body) {
  if (body.size() < 6 || body[0] != std::byte{0x92}) return std::nullopt;
  msgpack_reader in{body.subspan(1), internal::size_max_of_scope()};
  if (in.peek() != token_kind::blob) return std::nullopt;
  const auto name = in.blob(call_types_size_max);
  if (!as_text(name).starts_with(name_prefix) || in.peek() != token_kind::array) return std::nullopt;
  const auto arguments = body.subspan(static_cast<std::size_t>(name.data() - body.data()) + name.size());
  return named_body{as_text(name).substr(name_prefix.size()), arguments};
}

bytes with_name(std::string_view name, byte_view arguments) {
  msgpack_writer out;
  out.array(2);
  out.blob(as_byte_view(std::string{name_prefix} += name));
  out.raw(arguments);
  return std::move(out).take();
}

void list_handler(std::string& list, const handler_types& h) {
  list += (list.empty() ? "\"" : ", \"") + internal::names_of(h.arguments, ",") + '"';
}

/// Decodes the body for the one candidate that it fits. A candidate that it fits exactly wins over the others.
template <class Predicate>
expected<decoded_call> decode_only_fit(std::span<const handler_types> handlers, byte_view body,
                                       Predicate is_candidate) {
  constexpr std::string_view none_fits = "no handler of the engine takes this body";
  std::string closest; // why the handler that took most of the arguments refused the rest
  std::optional<std::size_t> most;
  const handler_types* closest_handler = nullptr;
  std::optional<decoded_call> found;
  bool is_exact = false;
  std::vector<internal::dropped_field> dropped;
  std::string fitting_handlers;
  for (const auto& h : handlers) {
    if (!is_candidate(h) || (found && !h.has_lookalike)) continue;
    internal::body_fit fit;
    auto content = internal::load_message(h.arguments, body, fit);
    if (content && (!found || (fit.is_exact && !is_exact))) {
      found = {std::move(*content), &h};
      is_exact = fit.is_exact;
      dropped = std::move(fit.dropped);
      fitting_handlers.clear();
      if (!h.has_lookalike) break;
    } else if (content && fit.is_exact == is_exact) {
      if (fitting_handlers.empty()) list_handler(fitting_handlers, *found->handler);
      list_handler(fitting_handlers, h);
    } else if (!content && !content.error().detail.empty() && (!most || fit.arguments > *most)) {
      most = fit.arguments;
      closest_handler = &h;
      closest = ": " + content.error().detail;
    }
  }
  if (!fitting_handlers.empty())
    return error{errc::schema_mismatch, "the body fits several handlers; choose one with --handler in the shell, or "
                                        "handler= in Python: " +
                                            fitting_handlers};
  internal::report_dropped(dropped);
  if (found) return std::move(*found);
  if (!closest_handler && handlers.size() == 1) closest_handler = &handlers.front();
  if (closest_handler)
    closest += ", expected " + internal::describe_types(closest_handler->arguments, internal::system_of_scope());
  return error{errc::schema_mismatch, std::string{none_fits} + closest};
}

expected<decoded_call> decode_for_name(std::span<const handler_types> handlers, byte_view body, std::uint64_t name) {
  if (name == 0) return decode_only_fit(handlers, body, [](const handler_types&) { return true; });
  const auto is_exact = [name](const handler_types& h) { return h.name == name; };
  if (std::ranges::any_of(handlers, is_exact)) return decode_only_fit(handlers, body, is_exact);
  const auto is_alike = [name](const handler_types& h) { return (h.name & UINT32_MAX) == (name & UINT32_MAX); };
  if (std::ranges::any_of(handlers, is_alike)) return decode_only_fit(handlers, body, is_alike);
  std::string all;
  for (const auto& h : handlers) list_handler(all, h);
  return error{errc::schema_mismatch, "the engine has no handler for the types that the caller sent; it has " + all};
}

/// Writes the name of `handler` into a body that fits another handler exactly, or with `in_any_version` fits any
/// version of its types.
void name_if_taken_by_another(bytes& body, const handler_types& handler, std::span<const handler_types> handlers,
                              bool in_any_version) {
  const auto fits_too = [&](const handler_types& other) {
    internal::body_fit fit;
    return &other != &handler && other.has_lookalike && other.arguments.size() == handler.arguments.size() &&
           internal::load_message(other.arguments, body, fit, in_any_version) && (fit.is_exact || in_any_version);
  };
  bool is_ambiguous = as_named(body).has_value();
  if (!is_ambiguous && handler.has_lookalike && body.size() <= body_size_max) {
    const auto fits_another = [&] { return std::ranges::any_of(handlers, fits_too); };
    auto* scope = internal::handle_scope::now;
    is_ambiguous = scope ? scope->dry_run(fits_another) : fits_another();
  }
  if (is_ambiguous) body = with_name(internal::names_of(handler.arguments, ","), body);
}

} // namespace

std::string internal::loosened(std::string_view names) {
  std::string loose;
  while (!names.empty()) {
    const auto end =
        std::ranges::find_if(names, [](char c) { return !std::isalnum(c, std::locale::classic()) && c != '_'; });
    const auto word = names.substr(0, std::max<std::size_t>(1, end - names.begin()));
    names.remove_prefix(word.size());
    if (names.starts_with("::"))
      names.remove_prefix(2);
    else if (word != ":")
      loose += is_number_type(word) ? "#" : word;
  }
  return loose;
}

std::uint64_t internal::handler_name(std::string_view type_names) {
  std::string names;
  for (const char c : type_names)
    if (c != ' ') names += c == ';' ? ',' : c;
  return std::uint64_t{fnv1a(names)} << 32 | fnv1a(loosened(names));
}

void internal::describe(std::span<handler_types> handlers) {
  std::vector<std::vector<argument_form>> forms;
  for (auto& h : handlers) {
    h.name = handler_name(names_of(h.arguments, ","));
    h.has_lookalike = false;
    forms.emplace_back(h.arguments.begin(), h.arguments.end());
  }
  const auto may_be_alike = [](const argument_form& a, const argument_form& b) { return !a.excludes(b); };
  for (std::size_t i = 0; i < handlers.size(); ++i)
    for (std::size_t k = 0; k < i; ++k)
      if (std::ranges::equal(forms[i], forms[k], may_be_alike))
        handlers[i].has_lookalike = handlers[k].has_lookalike = true;
}

expected<decoded_call> internal::decode_call(std::span<const handler_types> handlers, byte_view body,
                                             std::uint64_t name) {
  const auto named = as_named(body);
  if (!named) return decode_for_name(handlers, body, name);
  auto call = decode_for_name(handlers, named->arguments, named->name.empty() ? name : handler_name(named->name));
  if (call) return call;
  auto plain = decode_for_name(handlers, body, name); // arguments that happen to look like a name
  return plain ? plain : call;
}

bool internal::names_handler(std::span<const handler_types> handlers, byte_view body) {
  const auto named = as_named(body);
  const auto name = named ? handler_name(named->name) & UINT32_MAX : 0;
  msgpack_reader in{named ? named->arguments : body, body.size()};
  const bool has_text = in.array(body.size()) != 0 && in.peek() == token_kind::text;
  const auto atom = has_text ? in.text(call_types_size_max) : std::string_view{};
  return std::ranges::any_of(handlers, [&](const handler_types& h) {
    if (named && (h.name & UINT32_MAX) == name) return true;
    if (h.arguments.empty()) return false;
    const auto first = compat::type_name(h.arguments[0]);
    return first.ends_with("_atom") && short_name(first) == atom;
  });
}

expected<caf::message> internal::decode_results(caf::type_id_list types, byte_view body) {
  auto results = hanse::decode_message(types, body);
  if (results || types.size() != 1 || as_text(body) != "\x90") return results;
  auto nothing =
      hanse::decode_message(types, as_byte_view("\x91\xc0")); // a Python handler that returns None has no results
  return nothing && compat::type_name(types[0]).contains("nullable<") ? nothing : results;
}

expected<caf::message> decode_message(std::span<const handler_types> handlers, byte_view body) {
  HANSE_TRY(auto call, internal::decode_call(handlers, body));
  return std::move(call.content);
}

void internal::name_if_ambiguous(bytes& body, const handler_types& handler, std::span<const handler_types> handlers) {
  name_if_taken_by_another(body, handler, handlers, false);
}

// Events and timers have no call header. An older reader that lacks this handler must not take the body for a grown
// version of another one.
expected<bytes> internal::for_handler(expected<bytes> body, caf::type_id_list arguments,
                                      std::span<const handler_types> handlers, bool in_any_version) {
  for (const auto& h : handlers)
    if (body && h.arguments.compare(arguments) == 0) name_if_taken_by_another(*body, h, handlers, in_any_version);
  return body;
}

expected<std::string> internal::check_types(std::span<const handler_types> handlers) {
  std::string unsafe;
  for (const auto& h : handlers)
    for (const auto& types : {h.arguments, h.results})
      for (const auto type : types) {
        const auto* functions = functions_of(type);
        if (!functions)
          return error{errc::bad_config, "the type with the id " + std::to_string(type) +
                                             " is not registered; call caf::init_global_meta_objects for its block "
                                             "before the actor_system is made"};
        const auto body = encode_default(*functions);
        if (!body && body.error().detail.find("unsafe_type") != std::string::npos)
          unsafe += (unsafe.empty() ? "" : ", ") + std::string{compat::type_name(type)};
      }
  return unsafe;
}

} // namespace hanse
