#include "hanse/cli/contracts/interface_fit.hpp"

#include "hanse/cli/contracts/generated_code.hpp"

#include <algorithm>
#include <format>
#include <map>
#include <nlohmann/json.hpp>
#include <ranges>

namespace hanse::app {
namespace contract {
namespace {

/// "int32", "text", "struct", "list", …
std::string kind_of_type(const shape& type) {
  static const std::map<shape::kind_type, std::string> with_parts{
      {shape::atom, "atom"},       {shape::list, "list"},     {shape::map, "map"},       {shape::tuple, "tuple"},
      {shape::variant, "variant"}, {shape::record, "struct"}, {shape::wrapper, "struct"}};
  return with_parts.contains(type.kind) ? with_parts.at(type.kind) : type.name;
}

/// Whether every value of the kind `from` is one of the kind `to`.
bool is_wider_number(const std::string& from, const std::string& to) {
  static const std::vector<std::vector<std::string>> ascending{{"int8", "int16", "int32", "int64"},
                                                               {"uint8", "uint16", "uint32", "uint64"},
                                                               {"uint8", "int16", "int32", "int64"},
                                                               {"uint16", "int32", "int64"},
                                                               {"uint32", "int64"},
                                                               {"float", "double"}};
  return std::ranges::any_of(ascending, [&](const auto& kinds) {
    return std::find(std::ranges::find(kinds, from), kinds.end(), to) != kinds.end();
  });
}

/// Returns the item of `list` whose `member` has this value, or null.
template <class Item>
const Item* item_with(const std::vector<Item>& list, std::string Item::* member, const std::string& value) {
  const auto found = std::ranges::find(list, value, member);
  return found == list.end() ? nullptr : &*found;
}

/// Whether a union of Python might take a value of `type` for one of `other`. It sees only the form of the value.
bool resembles(const shape& type, const shape& other) {
  const auto is_list = [](const shape& s) {
    return s.kind == shape::list || s.kind == shape::tuple || s.is_by_position;
  };
  if (type.is_by_position && other.kind == shape::record) return true;
  if (is_list(type) || is_list(other)) return is_list(type) && is_list(other);
  if (type.kind == shape::map) return other.kind == shape::map || other.kind == shape::record;
  if (type.kind != shape::record || other.kind != shape::record) return false;
  bool shares_field = false;
  for (const auto& field : other.parts) {
    const auto* own = item_with(type.parts, &part::name, field.name);
    if (!own && !field.is_optional) return false;
    if (!own) continue;
    const auto &tags = own->type->choices, &other_tags = field.type->choices;
    const auto is_shared = [&](const choice& tag) {
      return item_with(other_tags, &choice::value_json, tag.value_json);
    };
    if (!tags.empty() && !other_tags.empty() && std::ranges::none_of(tags, is_shared)) return false;
    shares_field = true;
  }
  return shares_field || std::ranges::all_of(type.parts, &part::is_optional);
}

/// Compares two versions of one engine, and adds to `misfits`.
class interface_comparison {
public:
  interface_comparison(const interface& older, const interface& newer, std::vector<std::string>& misfits)
      : older_(older), newer_(newer), misfits_(misfits), is_ported_(older.is_cpp != newer.is_cpp),
        is_python_(!older.is_cpp && !newer.is_cpp) {}

  void handlers(const std::string& protocol, const std::string& next) {
    const auto was = parse_protocol_id(protocol), is = parse_protocol_id(next);
    if (!was || !is || was->name != is->name || was->major != is->major) return add(protocol, "has become " + next);
    for (const auto& h : older_.handlers) {
      const auto place = std::format("{} handler \"{}\"", protocol, h.full_name);
      if (const auto* same = successor_of(h, newer_.handlers)) {
        signature(place, h, *same, "result");
        over_http(place, h, *same);
      } else {
        add(place, "is gone, or the names of its argument types have changed");
      }
    }
    if ((has_grown_ || newer_.handlers.size() > older_.handlers.size()) && is->minor <= was->minor)
      add(protocol, "has new handlers, fields or values; raise its minor version");
  }

  /// Stored timers and conversations name continuations. No caller does, so they may grow in any version. Each handler
  /// of an object must read whole what its earlier version has stored.
  void objects(const std::string& protocol) {
    for (const auto& h : older_.continuations) {
      const auto place = std::format("{} continuation \"{}\"", protocol, h.full_name);
      if (const auto* same = successor_of(h, newer_.continuations))
        signature(place, h, *same, "answer");
      else
        add(place, "is gone, so the timers and workflows that name it would become dead letters");
    }
    is_stored_ = true;
    for (const auto& state : older_.states)
      if (const auto* same = item_with(newer_.states, &handler::full_name, state.full_name)) {
        shows_choices_ = state.shows_choices && same->shows_choices;
        value(std::format("{} handler \"{}\", stored state", protocol, state.full_name), state.arguments[0],
              same->arguments[0]);
      }
  }

private:
  void add(const std::string& place, const std::string& what) { misfits_.push_back(place + ": " + what); }

  /// Notes the gain or the loss of something on which callers may rely.
  void ability(const std::string& place, bool had, bool has, const std::string& loss) {
    if (had && !has) add(place, loss);
    has_grown_ |= has && !had;
  }

  const handler* successor_of(const handler& h, const std::vector<handler>& handlers) const {
    if (const auto* same = item_with(handlers, &handler::full_name, h.full_name)) return same;
    if (!is_ported_) return h.key.empty() ? nullptr : item_with(handlers, &handler::key, h.key);
    // The two languages name their handlers differently, but agree on the atom with which a call begins.
    const auto found = std::ranges::find_if(handlers, [&](const handler& other) {
      return !h.arguments.empty() && other.arguments.size() == h.arguments.size() &&
             fingerprint_of(*other.arguments[0].type) == fingerprint_of(*h.arguments[0].type);
    });
    return found == handlers.end() ? nullptr : &*found;
  }

  void signature(const std::string& place, const handler& older, const handler& newer, const std::string& result) {
    shows_choices_ = older.shows_choices && newer.shows_choices;
    list(place + ", argument", older.arguments, newer.arguments);
    list(place + ", " + result, older.results, newer.results);
    if (older.results_vary != newer.results_vary) add(place, "the number of its results varies in only one version");
    const auto names = std::views::transform(&part::name) | std::ranges::to<std::vector>();
    positions(place + ": the parameter", older.arguments | names, newer.arguments | names);
    positions(place + ": the result", older.result_names, newer.result_names);
    ability(place, older.rest, newer.rest, "no longer takes further arguments");
    if (older.rest && newer.rest)
      value(place + ", further arguments", {"", older.rest, false, older.is_rest_nullable},
            {"", newer.rest, false, newer.is_rest_nullable});
  }

  void over_http(const std::string& place, const handler& older, const handler& newer) {
    for (const auto& [was, is] : std::views::zip(older.arguments, newer.arguments))
      if (!was.name.empty() && !is.name.empty() && !item_with(newer.arguments, &part::name, was.name))
        add(place, "the parameter \"" + was.name + "\" has another name, but callers over HTTP use the old one");
    if (shows_choices_ && !older.has_rule && newer.has_rule)
      add(place, "has a rule of its own now, so its callers may be refused, and `hanse http` does not serve it");
  }

  /// Arguments and results travel by position, so a name at another place gets another value.
  void positions(const std::string& what, const std::vector<std::string>& older,
                 const std::vector<std::string>& newer) {
    for (const auto& [was, is] : std::views::zip(older, newer))
      if (was != is && !was.empty() && std::ranges::contains(newer, was))
        return misfits_.push_back(std::format("{} \"{}\" has moved; it must keep its place", what, was));
  }

  void list(const std::string& place, const std::vector<part>& older, const std::vector<part>& newer) {
    if (older.size() != newer.size())
      return add(place + 's', std::format("there were {}, now {}", older.size(), newer.size()));
    for (std::size_t i = 0; i < older.size(); ++i) {
      const auto item = std::format("{} {}", place, i + 1);
      ability(item, older[i].is_optional, newer[i].is_optional, "can no longer be left out");
      value(item, older[i], newer[i]);
    }
  }

  void value(const std::string& place, const part& older, const part& newer) {
    if (is_stored_ && takes_stored(*older.type, *newer.type)) return;
    if (is_python_) ability(place, older.is_nullable, newer.is_nullable, "can no longer be None");
    const std::pair both{older.type, newer.type};
    if (!open_.insert(both).second) return; // a struct inside of itself
    type(place, *older.type, *newer.type);
    open_.erase(both);
  }

  /// Whether `newer` reads each stored value of `older`, although it may be of another kind.
  static bool takes_stored(const shape& older, const shape& newer) {
    if (newer.upgrades) return true;
    if (!newer.choices.empty()) return false;
    if (kind_of_type(newer) == "any" || (older.kind == shape::integer && newer.kind == shape::real)) return true;
    const auto is_older = [&older](const part& p) { return fingerprint_of(*p.type) == fingerprint_of(older); };
    return newer.kind == shape::variant && std::ranges::any_of(newer.parts, is_older);
  }

  void type(const std::string& place, const shape& older, const shape& newer) {
    if (!older.choices.empty() && !newer.choices.empty()) return choices(place, older, newer);
    if (shows_choices_) ability(place, older.choices.empty(), newer.choices.empty(), "only some values are left");
    const auto kind = kind_of_type(older), next = kind_of_type(newer);
    if (kind != next && is_wider_number(kind, next))
      has_grown_ = true;
    else if (kind != next)
      add(place, "was " + kind + ", is now " + next);
    else if (kind == "atom" && older.name != newer.name)
      add(place, "was the atom " + literal_of(older.name) + ", is now " + literal_of(newer.name));
    else if (kind == "list")
      value(place + "[]", older.parts[0], newer.parts[0]);
    else if (kind == "map" || kind == "tuple")
      list(place + ", element", older.parts, newer.parts);
    else if (kind == "variant")
      alternatives(place, older.parts, newer.parts);
    else if (kind == "struct")
      fields(older.name == "anonymous" ? place : place + ", " + older.name, older, newer);
  }

  void choices(const std::string& place, const shape& older, const shape& newer) {
    ability(place, older.is_flags, newer.is_flags, "its members can no longer be combined");
    has_grown_ |= newer.choices.size() > older.choices.size();
    for (const auto& was : older.choices) {
      const auto label = was.name.empty() ? was.value_json : std::format("{} ({})", was.name, was.value_json);
      const auto* is = item_with(newer.choices, &choice::value_json, was.value_json);
      const auto* namesake = was.name.empty() ? nullptr : item_with(newer.choices, &choice::name, was.name);
      // Only its name says what a number means. The two languages spell their names differently.
      const bool needs_name = older.kind == shape::integer && !is_ported_ && !was.name.empty();
      if (namesake && namesake != is)
        add(place, "the member " + label + " has another value");
      else if (!is || (needs_name && !namesake && !is->name.empty()))
        add(place, "the value " + label + " is gone");
    }
  }

  void alternatives(const std::string& place, const std::vector<part>& older, const std::vector<part>& newer) {
    has_grown_ |= newer.size() > older.size();
    const auto has_changed = [&older](const part& is) {
      const auto* was = item_with(older, &part::name, is.name);
      return !was || fingerprint_of(*was->type) != fingerprint_of(*is.type);
    };
    for (const auto& was : older) {
      const auto* is = item_with(newer, &part::name, was.name);
      if (!is) {
        add(place, "the alternative " + was.name + " is gone");
        continue;
      }
      value(place, was, *is);
      if (newer_.is_cpp) continue;
      for (const auto& other : newer)
        if (&other != is && resembles(*was.type, *other.type) && (has_changed(*is) || has_changed(other)))
          add(place, was.name + " could be taken for " + other.name + "; tell them apart by a field with a Literal");
    }
  }

  void fields(const std::string& place, const shape& older, const shape& newer) {
    if (older.is_incomplete || newer.is_incomplete)
      return add(place, "cannot be compared, because its inspect() refuses its own default value");
    if (is_stored_ && !older.is_by_position && !newer.is_by_position) return stored_fields(place, older, newer);
    if (is_python_ && !older.is_by_position && newer.is_by_position)
      return add(place, "went by the names of its fields, and is now a tuple");
    if (is_python_ && older.is_by_position && !newer.is_by_position && !is_stored_)
      return add(place, "was a tuple, and now goes by the names of its fields");
    const bool may_rename = is_stored_ && older.is_by_position && newer.is_by_position;
    for (const auto& [was, is] : std::views::zip(older.parts, newer.parts)) {
      const auto field = place + '.' + was.name;
      const bool has_moved =
          item_with(newer.parts, &part::name, was.name) || item_with(older.parts, &part::name, is.name);
      if (was.name != is.name && has_moved)
        return add(field, "has moved or is gone; fields keep their places, and new ones go to the end");
      if (was.name != is.name && !may_rename)
        add(field, "is gone or has another name, but callers in Python, the shell and HTTP use the old one");
      // Release 0.10 calls each field optional that may be None.
      if (was.is_optional != is.is_optional && (shows_choices_ || !is_python_ || !was.is_nullable))
        add(field, "is optional in only one version");
      value(field, was, is);
    }
    if (older.parts.size() > newer.parts.size()) add(place + '.' + older.parts[newer.parts.size()].name, "is gone");
    for (const auto& is : newer.parts | std::views::drop(older.parts.size())) {
      has_grown_ = true;
      if (!is.is_optional) add(place + '.' + is.name, "is new, so it must be optional or have a fallback");
    }
  }

  void stored_fields(const std::string& place, const shape& older, const shape& newer) {
    for (const auto& was : older.parts) {
      const auto field = place + '.' + was.name;
      if (const auto* is = item_with(newer.parts, &part::name, was.name))
        value(field, was, *is);
      else
        add(field, "is gone, so its objects would be refused; keep the field, or add upgrade_stored");
    }
    for (const auto& is : newer.parts)
      if ((!is.is_optional || is.lacks_default) && !item_with(older.parts, &part::name, is.name))
        add(place + '.' + is.name, "is new, so it needs a default");
  }

  const interface &older_, &newer_;
  std::vector<std::string>& misfits_;
  const bool is_ported_; ///< one version is in C++, and the other in Python
  const bool is_python_; ///< both are; a description of C++ does not tell what may be nothing
  bool has_grown_ = false;
  bool shows_choices_ = false; ///< both versions of the present handler do
  bool is_stored_ = false;     ///< the types are those of objects' states
  std::set<std::pair<const shape*, const shape*>> open_;
};

} // namespace
} // namespace contract

expected<std::vector<std::string>> find_misfits(const nlohmann::json& older, const nlohmann::json& newer) try {
  using nlohmann::json;
  if (older.empty()) return error{errc::bad_value, "the older side has no engine with a typed interface"};
  std::vector<std::string> misfits;
  for (const auto& engine : older) {
    const auto protocol = engine.at("protocol").get<std::string>();
    const auto name = protocol.substr(0, protocol.find('/') + 1);
    const auto speaks_it = [&](const json& e) { return e.at("protocol").get<std::string>().starts_with(name); };
    const auto has_its_type = [&](const json& e) { return e.at("type") == engine.at("type"); };
    auto same = std::find_if(newer.begin(), newer.end(), has_its_type);
    if (same == newer.end()) same = std::find_if(newer.begin(), newer.end(), speaks_it);
    if (same == newer.end()) {
      misfits.push_back(protocol + ": no engine speaks it any more");
      continue;
    }
    contract::interface before, after;
    HANSE_CHECK(read_interface(before, engine.dump(), engine.value("language", "") != "python"));
    HANSE_CHECK(read_interface(after, same->dump(), same->value("language", "") != "python"));
    contract::interface_comparison compare{before, after, misfits};
    compare.handlers(protocol, same->at("protocol"));
    if (!engine.contains("hides_objects") && !same->contains("hides_objects")) compare.objects(protocol);
  }
  return misfits;
} catch (const nlohmann::json::exception&) {
  return error{errc::bad_value, "this is not what `hanse --json engine describe` prints"};
}

} // namespace hanse::app
