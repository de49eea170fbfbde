#include "hanse/cli/contracts/interface_fit.hpp"

#include "hanse/protocols/wire/protocol_id.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

using nlohmann::json;

/// "int32", "text", "struct", "list", …
std::string kind_of_type(const json& type) {
  if (type.is_string()) return type.get<std::string>();
  for (const auto* kind : {"atom", "list", "map", "tuple", "variant", "struct"})
    if (type.contains(kind)) return kind;
  return "any";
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

/// Returns the item of `list` whose `key` has this value, or null.
const json* item_with(const json& list, const char* key, const json& value) {
  const auto found = std::find_if(list.begin(), list.end(), [&](const json& item) { return item.at(key) == value; });
  return found == list.end() ? nullptr : &*found;
}

/// Its functions throw json::exception if a description is malformed.
class interface_comparison {
public:
  std::vector<std::string> misfits;

  void engine(const json& older, const json& newer) {
    const auto text = older.at("protocol").get<std::string>(), next = newer.at("protocol").get<std::string>();
    const auto was = parse_protocol_id(text), is = parse_protocol_id(next);
    if (!was || !is || was->name != is->name || was->major != is->major) return add(text, "has become " + next);
    const auto &before = older.at("handlers"), &after = newer.at("handlers");
    is_ported_ = older.value("language", "") != newer.value("language", "");
    for (const auto& h : before) {
      const auto place = text + " handler \"" + h.at("name").get<std::string>() + '"';
      const auto* same = successor_of(h, after);
      if (!same) {
        add(place, "is gone, or the names of its argument types have changed");
        continue;
      }
      list(place + ", argument", h.at("arguments"), same->at("arguments"));
      list(place + ", result", h.at("results"), same->at("results"));
      parameters(place, h.value("parameters", json::array()), same->value("parameters", json::array()));
      if (!is_ported_ && h.contains("choices") && same->contains("choices")) choices(place, h, same->at("choices"));
    }
    if (after.size() > before.size()) has_grown_ = true;
    if (std::exchange(has_grown_, false) && is->minor <= was->minor)
      add(text, "has new handlers or fields; raise its minor version");
    if (older.contains("hides_objects") || newer.contains("hides_objects")) return;
    continuations(text, older.value("continuations", json::array()), newer.value("continuations", json::array()));
    states(text, older.value("states", json::array()), newer.value("states", json::array()));
  }

  void add(const std::string& place, const std::string& what) { misfits.push_back(place + ": " + what); }

private:
  const json* successor_of(const json& handler, const json& handlers) const {
    if (const auto* same = item_with(handlers, "name", handler.at("name"))) return same;
    if (!is_ported_) return item_with(handlers, "key", handler.at("key"));
    // The two languages name their handlers differently, but agree on the atom with which a call begins.
    const auto& arguments = handler.at("arguments");
    const auto found = std::find_if(handlers.begin(), handlers.end(), [&](const json& other) {
      return !arguments.empty() && other.at("arguments").size() == arguments.size() &&
             other.at("arguments")[0] == arguments[0];
    });
    return found == handlers.end() ? nullptr : &*found;
  }

  /// Calls pass their arguments by position, so a name at another place gets another argument.
  void parameters(const std::string& place, const json& older, const json& newer) {
    for (std::size_t i = 0; i < std::min(older.size(), newer.size()); ++i)
      if (older.at(i) != newer.at(i) && std::count(newer.begin(), newer.end(), older.at(i)) != 0)
        return add(place, "the parameter " + older.at(i).dump() + " has moved; parameters keep their places");
  }

  /// Compares the enums of the older `handler` with `newer`, which maps the JSON pointer of each enum to its members.
  void choices(const std::string& place, const json& handler, const json& newer) {
    const auto& older = handler.at("choices");
    for (const auto& [pointer, now] : newer.items()) {
      const auto before = older.value(pointer, json::array());
      for (const auto& value : before)
        if (std::count(now.begin(), now.end(), value) == 0)
          add(place, "the value " + value.get<std::string>() + " is gone at " + pointer);
      if (older.contains(pointer) && now.size() > before.size()) has_grown_ = true;
      if (!older.contains(pointer) && pointer.starts_with("/arguments") &&
          handler.contains(json::json_pointer{pointer}))
        add(place, "only some values are left at " + pointer);
    }
  }

  /// Stored timers and conversations name these handlers. No caller does, so they may grow in any version.
  void continuations(const std::string& protocol, const json& older, const json& newer) {
    for (const auto& h : older) {
      const auto place = protocol + " continuation \"" + h.at("name").get<std::string>() + '"';
      const auto* same = successor_of(h, newer);
      if (!same) {
        add(place, "is gone, so the timers and workflows that name it would become dead letters");
        continue;
      }
      list(place + ", argument", h.at("arguments"), same->at("arguments"));
      list(place + ", answer", h.at("results"), same->at("results"));
    }
    has_grown_ = false;
  }

  /// Each handler of an object must read whole what its earlier version has stored.
  void states(const std::string& protocol, const json& older, const json& newer) {
    is_stored_ = true;
    for (const auto& state : older)
      if (const auto* same = item_with(newer, "name", state.at("name")))
        type(protocol + " handler \"" + state.at("name").get<std::string>() + "\", stored state", state.at("type"),
             same->at("type"));
    is_stored_ = has_grown_ = false;
  }

  /// Whether `newer` reads each stored value of `older`, although it may be of another kind.
  static bool takes_stored(const json& older, const json& newer) {
    if (newer == "any" || newer.contains("upgrades") || (older == "int64" && newer == "double")) return true;
    return newer.contains("variant") && std::count(newer.at("variant").begin(), newer.at("variant").end(), older) != 0;
  }

  void list(const std::string& place, const json& older, const json& newer) {
    if (older.size() != newer.size())
      return add(place + 's', "there were " + std::to_string(older.size()) + ", now " + std::to_string(newer.size()));
    for (std::size_t i = 0; i < older.size(); ++i) type(place + ' ' + std::to_string(i + 1), older.at(i), newer.at(i));
  }

  void type(const std::string& place, const json& older, const json& newer) {
    if (is_stored_ && takes_stored(older, newer)) return;
    const auto kind = kind_of_type(older), next = kind_of_type(newer);
    if (kind != next && is_wider_number(kind, next))
      has_grown_ = true;
    else if (kind != next)
      add(place, "was " + kind + ", is now " + next);
    else if (kind == "atom" && older != newer)
      add(place, "was the atom " + older.at(kind).dump() + ", is now " + newer.at(kind).dump());
    else if (kind == "list")
      type(place + "[]", older.at(kind), newer.at(kind));
    else if (kind == "map" || kind == "tuple")
      list(place + ", element", older.at(kind), newer.at(kind));
    else if (kind == "variant")
      alternatives(place, older.at(kind), newer.at(kind));
    else if (kind == "struct" && (older.contains("fields") || newer.contains("fields")))
      fields(place, older, newer);
  }

  void alternatives(const std::string& place, const json& older, const json& newer) {
    if (newer.size() > older.size()) has_grown_ = true;
    for (const auto& [name, was] : older.items()) {
      if (newer.contains(name))
        type(place, was, newer.at(name));
      else
        add(place, "the alternative " + name + " is gone");
    }
  }

  void fields(const std::string& within, const json& older, const json& newer) {
    const auto name = older.at("struct").get<std::string>();
    const auto place = name == "anonymous" ? within : within + ", " + name;
    if (older.contains("incomplete") || newer.contains("incomplete"))
      return add(place, "cannot be compared, because its inspect() refuses its own default value");
    if (!older.contains("fields") || !newer.contains("fields"))
      return add(place, "contains itself in only one version");
    const auto &before = older.at("fields"), &after = newer.at("fields");
    if (is_stored_ && !older.contains("by_position") && newer.contains("by_position"))
      return add(place, "was stored by the names of its fields, and is now a tuple");
    if (is_stored_ && !older.contains("by_position")) return fields_by_name(place, before, after);
    for (std::size_t i = 0; i < before.size(); ++i) {
      const auto& was = before.at(i);
      const auto field = place + '.' + was.at("name").get<std::string>();
      if (i >= after.size()) return add(field, "is gone");
      const auto& is = after.at(i);
      if (was.at("name") != is.at("name") &&
          (item_with(after, "name", was.at("name")) || item_with(before, "name", is.at("name"))))
        return add(field, "has moved or is gone; fields keep their places, and new ones go to the end");
      if (was.contains("optional") != is.contains("optional")) add(field, "is optional in only one version");
      type(field, was.at("type"), is.at("type"));
    }
    for (auto i = before.size(); i < after.size(); ++i) {
      has_grown_ = true;
      if (!after.at(i).contains("optional"))
        add(place + '.' + after.at(i).at("name").get<std::string>(),
            "is new, so it must be optional or have a fallback");
    }
  }

  void fields_by_name(const std::string& place, const json& before, const json& after) {
    for (const auto& was : before) {
      const auto field = place + '.' + was.at("name").get<std::string>();
      if (const auto* is = item_with(after, "name", was.at("name")))
        type(field, was.at("type"), is->at("type"));
      else
        add(field, "is gone, so its objects would be refused; keep the field, or add upgrade_stored");
    }
    for (const auto& is : after)
      if (!is.contains("optional") && !item_with(before, "name", is.at("name")))
        add(place + '.' + is.at("name").get<std::string>(), "is new, so it needs a default");
  }

  bool has_grown_ = false;
  bool is_ported_ = false; ///< one version is in C++, and the other in Python
  bool is_stored_ = false; ///< the types are those of objects' states
};

} // namespace

expected<std::vector<std::string>> find_misfits(const json& older, const json& newer) try {
  if (older.empty()) return error{errc::bad_value, "the older side has no engine with a typed interface"};
  interface_comparison compare;
  for (const auto& engine : older) {
    const auto protocol = engine.at("protocol").get<std::string>();
    const auto name = protocol.substr(0, protocol.find('/') + 1);
    const auto speaks_it = [&](const json& e) { return e.at("protocol").get<std::string>().starts_with(name); };
    const auto* same = item_with(newer, "type", engine.at("type"));
    if (const auto other = std::find_if(newer.begin(), newer.end(), speaks_it); !same && other != newer.end())
      same = &*other;
    if (same)
      compare.engine(engine, *same);
    else
      compare.add(protocol, "no engine speaks it any more");
  }
  return std::move(compare.misfits);
} catch (const json::exception&) {
  return error{errc::bad_value, "this is not what `hanse --json engine describe` prints"};
}

} // namespace hanse::app
